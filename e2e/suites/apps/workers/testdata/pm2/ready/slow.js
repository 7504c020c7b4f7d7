require('../probe')('slow');
require('http').createServer((req, res) => res.end('slow')).listen(38014, () => setTimeout(() => process.send('ready'), 300));
