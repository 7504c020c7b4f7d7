'use strict';
// What the preload's counting adds to the CPU time of a request: node e2e/bench/counting.cjs empty|express|channels [rounds]
// One server takes turns with and without it, so that both have the same compiler state and the same machine.
const { fork } = require('child_process');
const { channel } = require('diagnostics_channel');
const http = require('http');
const net = require('net');
const counter = require('../../node/workers/supervisor/nodeipc/preload/count.cjs');

const connections = 16;
const each = 25; // requests on a connection in one turn
const channels = [channel('http.server.request.start'), channel('http.server.response.finish')];
const onlyChannels = process.argv[2] === 'channels'; // the empty handler with listeners that do nothing: Node's own share
const handlers = {
  empty: () => (request, response) => response.end('hello'),
  express: () => require('../apps/node_modules/express')().get('/shop', (request, response) => response.json({ shop: 'open' })),
};

// Subscribing changes a channel's prototype, which makes V8 compile the server anew. A worker does that once, so the turns must not.
let counting = false;
function subscribeOnce() {
  if (!onlyChannels) counter.begin();
  for (const c of channels) {
    if (onlyChannels) c.subscribe(() => {});
    Object.defineProperty(c, 'hasSubscribers', { get: () => counting });
  }
}

function send(socket) {
  return new Promise((resolve) => {
    let left = each;
    const ask = () => socket.write('GET /shop HTTP/1.1\r\nHost: shop.test\r\nAccept: */*\r\nUser-Agent: bench\r\n\r\n');
    socket.removeAllListeners('data').on('data', () => (--left > 0 ? ask() : resolve()));
    ask();
  });
}

async function measure(handler, rounds) {
  subscribeOnce();
  const server = http.createServer(handler);
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
  const client = fork(__filename, ['client', server.address().port]);
  async function turn(on) {
    counting = on;
    const before = process.cpuUsage();
    await new Promise((resolve) => client.once('message', resolve).send('go'));
    const { user, system } = process.cpuUsage(before);
    if (Boolean(counter.take()) !== (counting && !onlyChannels)) throw new Error('the wrong turn has counted');
    return (user + system) / (connections * each);
  }
  const pairs = [];
  for (let round = -50; round < rounds; round++) {
    const first = await turn(round % 2 === 0);
    const second = await turn(round % 2 !== 0);
    if (round >= 0) pairs.push(round % 2 === 0 ? [first, second] : [second, first]);
  }
  const median = (numbers) => numbers.sort((a, b) => a - b)[numbers.length >> 1];
  console.log(`a request: ${median(pairs.map((p) => p[1])).toFixed(1)} us; with counting: ${median(pairs.map(([a, b]) => a / b)).toFixed(4)} times`);
  client.kill();
  process.exit();
}

if (process.argv[2] === 'client') {
  const sockets = Array.from({ length: connections }, () => net.connect(Number(process.argv[3]), '127.0.0.1'));
  process.on('message', () => Promise.all(sockets.map(send)).then(() => process.send('done')));
} else measure(handlers[onlyChannels ? 'empty' : process.argv[2] || 'empty'](), Number(process.argv[3] || 800));
