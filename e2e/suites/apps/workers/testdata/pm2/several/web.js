const http = require('http');
require('../probe')('web');
http.createServer((req, res) => res.end('web')).listen(process.env.PORT);
