// Stops in order, and speaks to its parent in the end.
const see = require('../probe');
const [name, port] = process.argv.slice(2);
const heard = [];
const server = require('http').createServer((req, res) => res.end(name)).listen(port, () => see(name));

function stop(why) {
  heard.push(why);
  server.close();
  setTimeout(() => {
    heard.push(process.connected ? 'has its parent' : 'has lost its parent');
    process.send({ type: 'stopped' }, (error) => {
      heard.push(error ? error.code : 'was heard');
      see(`${name}-end`, { 'at its end': heard });
      process.exit(0);
    });
  }, 600);
}
process.on('disconnect', () => heard.push('disconnected'));
process.on('message', (message) => { if (message === 'shutdown') stop('a message'); });
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => stop(signal));
