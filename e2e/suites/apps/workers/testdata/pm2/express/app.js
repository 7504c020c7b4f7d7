const http = require('http');
require('../probe')('shop-api');
http.createServer((req, res) => res.end('shop-api')).listen(process.env.PORT);
