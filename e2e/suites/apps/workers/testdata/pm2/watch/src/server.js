const http = require('http');
require('../../probe')('dev');
http.createServer((req, res) => res.end('dev')).listen(38012);
