const http = require('http');
require('../probe')('nobody');
http.createServer((req, res) => res.end('nobody')).listen(38020);
