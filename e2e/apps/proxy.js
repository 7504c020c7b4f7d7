'use strict';
// http-proxy before a server of the same process on the loopback: the answer names who stands behind, and in a header who stands before it.
const http = require('http');
const proxy = require('http-proxy');

const behind = http.createServer((req, res) => res.end(JSON.stringify({ worker: process.env.MESHNODE_WORKER?.split('/')[1], pid: process.pid })));
behind.listen(0, '127.0.0.1', () => {
  const front = proxy.createProxyServer({ target: `http://127.0.0.1:${behind.address().port}` });
  front.on('proxyRes', (answer, req, res) => res.setHeader('X-Front', process.pid));
  front.listen(3000);
});
