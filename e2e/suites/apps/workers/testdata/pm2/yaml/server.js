const http = require('http');
require('../probe')('yml');
http.createServer((req, res) => res.end('yml')).listen(38016);
