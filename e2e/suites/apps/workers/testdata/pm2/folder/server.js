const http = require('http');
require('../probe')('folder');
http.createServer((req, res) => res.end('folder')).listen(38015);
