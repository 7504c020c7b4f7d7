import http from 'http';
import see from '../probe.js';

see('esm');
http.createServer((req, res) => res.end('esm')).listen(38018);
