const fs = require('fs'), os = require('os');
for (const folder of ['.', 'uploads', os.homedir(), os.tmpdir()]) {
  fs.writeFileSync(`${folder}/orders.txt`, 'orders');
}
fs.appendFileSync('/dev/stdout', `started as ${os.userInfo().username}\n`);
require('http').createServer((request, response) => {
  if (request.url === '/fork') require('child_process').execFile('true', (error) => response.end(error ? 'no' : 'forked'));
  else response.end(JSON.stringify({ pid: process.pid, release: __dirname, home: os.homedir(), temp: os.tmpdir() }));
}).listen(3000);
