'use strict';
// A site on the port LISTEN that names the worker that served a request, after ?ms= milliseconds. The end of the path selects more:
//   /events  an event stream that stays open, with an event every 100 ms
//   /mcp     begins a session, or answers 404 to the ID of one that another worker has
// After an upgrade it answers each message with its server's name.
const { LISTEN, MESHNODE_NODE: node } = process.env;
const worker = process.env.MESHNODE_WORKER?.split('/')[1];
const sessions = new Set();

require('http')
  .createServer((req, res) => {
    const url = new URL(req.url, 'http://app');
    if (url.pathname.endsWith('/events')) {
      res.setHeader('Content-Type', 'text/event-stream');
      const timer = setInterval(() => res.write(`data: ${Date.now()}\n\n`), 100);
      return res.on('close', () => clearInterval(timer));
    }
    if (url.pathname.endsWith('/mcp')) {
      const id = req.headers['mcp-session-id'];
      if (id && !sessions.has(id)) return res.writeHead(404).end(`${node}/${worker} has no such session`);
      if (!id) res.setHeader('Mcp-Session-Id', require('crypto').randomUUID());
      sessions.add(id || res.getHeader('Mcp-Session-Id'));
    }
    const answer = () => res.end(JSON.stringify({ node, worker, pid: process.pid }));
    req.resume().on('end', () => setTimeout(answer, Number(url.searchParams.get('ms'))));
  })
  .on('upgrade', (req, socket) => {
    socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n');
    socket.on('data', () => socket.write(`${node}\n`)).on('error', () => {});
  })
  .listen(LISTEN);
