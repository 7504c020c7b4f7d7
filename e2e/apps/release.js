'use strict';
// The app of the tests of former releases: it listens where its first argument says, and tells who it is and what it was given.
const http = require('http');

const { MESHNODE_NODE: node, GREETING, PASSWORD } = process.env;
const worker = process.env.MESHNODE_WORKER?.split('/')[1];
http
  .createServer((req, res) => res.end(JSON.stringify({ node, worker, pid: process.pid, version: `${GREETING || ''} ${PASSWORD || ''}`.trim() })))
  .listen(Number(process.argv[2]));
