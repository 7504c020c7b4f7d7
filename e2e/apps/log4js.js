'use strict';
// log4js as its manual has it for several processes that write for themselves: a line for each request, on standard output and in the file of the first argument.
const log4js = require('log4js');

log4js.configure({
  appenders: { out: { type: 'stdout' }, file: { type: 'file', filename: process.argv[2] } },
  categories: { default: { appenders: ['out', 'file'], level: 'info' } },
  disableClustering: true,
});
const log = log4js.getLogger('web');
require('http')
  .createServer((req, res) => {
    log.info('request', req.url);
    res.end(JSON.stringify({ worker: process.env.MESHNODE_WORKER?.split('/')[1], pid: process.pid }));
  })
  .listen(3000);
