'use strict';
// A site with WebSockets and event streams, for e2e/support/crowd. A message holds the event loop for MESSAGE_MS, a login for LOGIN_MS, and a page
// for PAGE_MS. It blocks without computing, so six workers behave as on six cores. Each message adds a byte to COUNT_FILE.
// Like most apps, it has no handler for the stop signal, unless GRACEFUL is set.
const fs = require('fs');
const http = require('http');
const { WebSocketServer } = require('ws');

const { APP_PORT = 3000, MESSAGE_MS = 0, LOGIN_MS = 0, PAGE_MS = 0, START_MS = 0, COUNT_FILE } = process.env;
const identity = JSON.stringify({ node: process.env.MESHNODE_NODE, worker: process.env.MESHNODE_WORKER?.split('/')[1], pid: process.pid });
const cell = new Int32Array(new SharedArrayBuffer(4));
const block = (ms) => Atomics.wait(cell, 0, 0, Number(ms));

const server = http.createServer((request, response) => {
  const { pathname, searchParams: query } = new URL(request.url, 'http://app');
  if (query.has('hold') && process.pid === Number(query.get('hold'))) return; // only that worker never answers
  if (pathname === '/download') return void response.end(Buffer.alloc(64 << 20));
  if (pathname === '/answer') { // ten words a second, as from a language model
    response.writeHead(200, { 'content-type': 'text/event-stream' });
    let left = Number(query.get('words'));
    const timer = setInterval(() => (left-- > 0 ? response.write('data: word\n\n') : response.end()), 100);
    response.on('close', () => clearInterval(timer));
    return;
  }
  if (pathname === '/events') {
    // The next event is unfinished for a moment, so that an end at any other time would show.
    response.writeHead(200, { 'content-type': 'text/event-stream' }).write(`data: ${identity}\n\n`);
    if (!query.has('ticks')) return;
    const halves = ['data: tick\n', 'data: tock\n\n'];
    let count = 0;
    const timer = setInterval(() => response.write(halves[count++ % 2]), 20);
    response.on('close', () => clearInterval(timer));
    return;
  }
  block(PAGE_MS);
  if (query.has('ms')) setTimeout(() => response.end(identity), query.get('ms'));
  else response.end(identity);
});

new WebSocketServer({ server, perMessageDeflate: true }).on('connection', (socket) => {
  block(LOGIN_MS);
  socket.on('error', () => {}).on('message', () => {
    if (COUNT_FILE) fs.appendFileSync(COUNT_FILE, 'x');
    block(MESSAGE_MS);
    socket.send(identity);
  });
});

if (process.env.GRACEFUL) process.on('SIGTERM', () => server.close(() => process.exit()));
server.keepAliveTimeout = 60000;
setTimeout(() => server.listen({ port: Number(APP_PORT), backlog: 4096 }), START_MS);
