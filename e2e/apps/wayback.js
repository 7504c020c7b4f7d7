'use strict';
// An app whose release 1 (V=1) comes up at first and fails its next starts, FAILS of them for each worker, as one does whose files were replaced. They are
// counted in the folder COUNTS. BREAK_ON is the node on which the release does not start at all.
const fs = require('fs');
const http = require('http');
const path = require('path');

const { BREAK_ON, COUNTS, FAILS, MESHNODE_NODE, MESHNODE_WORKER, V } = process.env;
if (BREAK_ON === MESHNODE_NODE) throw new Error('the settings are not on ' + MESHNODE_NODE);
if (V === '1') {
  const file = path.join(COUNTS, `${MESHNODE_NODE}-${MESHNODE_WORKER.split('/')[1]}`);
  fs.appendFileSync(file, '.');
  const starts = fs.statSync(file).size;
  if (starts > 1 && starts <= 1 + Number(FAILS)) throw new Error(`start ${starts} fails`);
}
http.createServer((req, res) => res.end(JSON.stringify({ version: V, node: MESHNODE_NODE, pid: process.pid }))).listen(3000);
