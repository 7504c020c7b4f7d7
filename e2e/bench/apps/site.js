'use strict';
// What a framework's server sends: a hashed script, a page, 404, and the answer to an upload.
const script = require('fs').readFileSync(process.env.SCRIPT);
const page = Array.from({ length: 600 }, (_, i) => `<li class="product">${Math.sin(i)}</li>`).join('');

require('http').createServer((req, res) => {
  if (req.url === '/upload') return req.resume().on('end', () => res.end('ok'));
  if (req.url === '/products') return res.setHeader('Content-Type', 'text/html').end(page);
  if (!req.url.startsWith('/_next/static/')) return res.writeHead(404, { 'Content-Length': 0 }).end();
  res.writeHead(200, {
    'Content-Type': 'text/javascript',
    'Content-Length': script.length,
    'Cache-Control': 'public, max-age=31536000, immutable',
  }).end(script);
}).listen(process.env.APP_PORT);
