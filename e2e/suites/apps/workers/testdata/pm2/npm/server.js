const http = require('http');
require('../probe')('site');
http.createServer((req, res) => res.end('site')).listen(38004);
