'use strict';
// The app of the scenarios in balancer/sim/traffic. /?block=5&wait=50&then=9 holds the event loop for 5 ms, waits 50 ms as for a database,
// and holds it for 9 ms more. With call=HOST:PORT it asks its own site in place of the wait. /broken always fails.
// query=10 holds one of five database connections, and throw is an uncaught exception. upload waits for the body first.
// stream=5000 keeps the response open for so long.
// It blocks without computing, so six workers behave as on six cores. The file FAULT_FILE holds "SERVER FAULT".
const cluster = require('cluster');
const fs = require('fs');
const http = require('http');

const { FORK, FAULT_FILE, APP_PORT = 3000, START_MS = 0 } = process.env;
const server = process.env.SERVER || process.env.MESHNODE_NODE;
const isFirst = (process.env.WORKER || process.env.MESHNODE_WORKER?.split('/')[1]) === '0';
const cell = new Int32Array(new SharedArrayBuffer(4));
const block = (ms) => Atomics.wait(cell, 0, 0, ms);
let fault = '';

function readFault() {
  const [name, kind] = fs.readFileSync(FAULT_FILE, 'utf8').trim().split(' ');
  fault = name === server ? kind : '';
}

function fails() {
  return fault === 'errors' || fault === 'recover' || (fault === 'onebad' && isFirst) || (fault === 'flaky' && Math.random() < 0.3);
}

let freeConnections = 5;
const awaitingConnection = [];

function runQuery(ms, then) {
  const start = () => setTimeout(() => {
    freeConnections++;
    awaitingConnection.shift()?.();
    then();
  }, ms);
  if (freeConnections-- > 0) start();
  else awaitingConnection.push(start);
}

function serve(request, response) {
  const { pathname, searchParams: query } = new URL(request.url, 'http://app');
  if (query.has('upload') && !request.complete) return request.on('end', () => serve(request, response)).resume();
  if (query.has('stream')) return response.writeHead(200).write(server, () => setTimeout(() => response.end(), query.get('stream')));
  const end = (status = 200) => {
    block(Number(query.get('then')));
    if (query.has('throw')) throw new Error('a bug in one route');
    response.writeHead(status).end(server);
  };
  if (fails() || pathname === '/broken') return response.writeHead(500).end(server);
  if (query.has('head')) response.writeHead(200); // Node.js sends it with the body
  block(query.get('block') * (fault === 'slow' ? 5 : 1));
  const wait = Number(query.get('wait')) + (fault === 'waits' ? 1000 : 0);
  if (query.has('call')) {
    return http.get(`http://${query.get('call')}/?block=2`, { headers: { host: request.headers.host } }, (inner) => end(inner.resume().statusCode))
      .on('error', () => end(502));
  }
  if (query.has('head')) return setTimeout(() => response.end(server), wait);
  if (query.get('query') > 0) return runQuery(Number(query.get('query')), () => (wait ? setTimeout(end, wait) : end()));
  return wait ? setTimeout(end, wait) : end();
}

if (FORK && cluster.isPrimary) {
  for (let i = 0; i < FORK; i++) cluster.fork({ WORKER: i });
  cluster.on('exit', () => cluster.fork({ WORKER: FORK }));
} else {
  if (FAULT_FILE) setInterval(readFault, 200);
  setInterval(() => fault === 'pause' && isFirst && block(1000), 3000);
  const listener = http.createServer(serve);
  listener.keepAliveTimeout = 60000;
  setTimeout(() => listener.listen({ port: Number(APP_PORT), backlog: 4096 }), START_MS);
}
