const http = require('http');
require('../../probe')('nest');
http.createServer((req, res) => res.end('nest')).listen(38002);
