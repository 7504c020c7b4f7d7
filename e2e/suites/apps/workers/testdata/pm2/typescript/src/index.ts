const port: number = 38005;
require('../../probe')('ts');
require('http').createServer((req, res) => res.end('ts')).listen(port);
