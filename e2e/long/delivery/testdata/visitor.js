// Uses notes.js through each of the servers whose addresses are the arguments.
const assert = require('assert'), sites = process.argv.slice(2).map((address) => 'http://' + address);
const fail = (error) => { console.error(error); process.exit(1); };
setTimeout(fail, 120000, 'timed out');

(async () => {
  for (const [name, first] of sites.entries()) {
    const login = await fetch(`${first}/login/user${name}`, { method: 'POST' });
    await login.text();
    const headers = { cookie: login.headers.get('set-cookie').split(';')[0] };
    for (const site of sites) assert.equal(await (await fetch(site + '/notes', { method: 'POST', headers })).json(), 1);
    for (const site of sites) assert.equal(await (await fetch(site + '/notes', { headers })).json(), sites.length);
  }
  const sockets = sites.flatMap((site) => [true, false].map((upgrade) =>
    require('socket.io-client')(site, { forceNew: true, upgrade }).on('connect_error', fail).on('disconnect', fail)));
  const awaitAll = (event) => Promise.all(sockets.map((socket) => new Promise((resolve) => socket.once(event, resolve))));
  await awaitAll('connect');
  for (const socket of sockets) {
    socket.emit('say', socket.id);
    assert.deepEqual(await awaitAll('said'), sockets.map(() => socket.id));
  }
  process.exit();
})();
