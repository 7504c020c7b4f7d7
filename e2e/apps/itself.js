'use strict';
// An app that talks to itself: over a server on a free port, over one on the loopback, and over datagrams. What answers is counted.
const http = require('http');
const dgram = require('dgram');
const { once } = require('events');

const me = { node: process.env.MESHNODE_NODE, pid: process.pid };
const ask = (port) => new Promise((done, fail) => {
  http.get({ port, host: '127.0.0.1', agent: false }, async (res) => {
    let text = '';
    for await (const part of res) text += part;
    done(JSON.parse(text));
  }).on('error', fail);
});

async function main() {
  const own = http.createServer((req, res) => setTimeout(() => res.end(JSON.stringify(me)), 5)).listen(0, '127.0.0.1');
  const local = http.createServer((req, res) => setTimeout(() => res.end(JSON.stringify(me)), 5)).listen(4000, '127.0.0.1');
  await Promise.all([once(own, 'listening'), once(local, 'listening')]);

  const udp = []; // more than an app may have in common with its other workers
  for (let i = 0; i < 24; i++) udp.push(dgram.createSocket('udp4'));
  udp.forEach((socket, i) => { if (i % 2) socket.bind(); else socket.bind(0, '127.0.0.1'); });
  const named = dgram.createSocket({ type: 'udp4', reuseAddr: true });
  named.bind('5354'); // as it comes from a variable
  await Promise.all([...udp, named].map((socket) => once(socket, 'listening')));
  for (const socket of udp) socket.on('message', (text, from) => socket.send(`${process.pid}`, from.port, '127.0.0.1'));
  const told = async (to) => {
    const client = dgram.createSocket('udp4');
    client.send('who', to.address().port, '127.0.0.1');
    const [answer] = await once(client, 'message');
    client.close();
    return { ...me, pid: Number(answer) };
  };

  const calls = 60; // of each kind
  http.createServer(async (req, res) => {
    const free = await Promise.all(Array.from({ length: calls }, () => ask(own.address().port)));
    const loopback = await Promise.all(Array.from({ length: calls }, () => ask(4000)));
    const datagrams = await Promise.all(Array.from({ length: calls }, (_, i) => told(udp[i % udp.length])));
    const reached = [
      free.filter(({ pid }) => pid === me.pid).length,
      loopback.filter(({ node }) => node === me.node).length,
      datagrams.filter(({ pid }) => pid === me.pid).length,
    ];
    res.end(JSON.stringify({ ...me, worker: process.env.MESHNODE_WORKER?.split('/')[1], remote: reached.join(' '), version: String(named.address().port) }));
  }).listen(3000);
}
main();
