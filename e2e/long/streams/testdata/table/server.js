'use strict';
// The other end of clients.js. LEDGER gets a line for each client that connects, each message, and each report.
const fs = require('fs');
const http = require('http');
const { McpServer } = require('@modelcontextprotocol/sdk/server/mcp.js');
const { StreamableHTTPServerTransport } = require('@modelcontextprotocol/sdk/server/streamableHttp.js');
const { buildSchema } = require('graphql');
const { useServer } = require('graphql-ws/use/ws');
const { Server } = require('socket.io');
const { WebSocketServer } = require('ws');

const note = (...words) => fs.appendFileSync(process.env.LEDGER, `${words.join(' ')}\n`);
const parse = (request) => new URL(request.url, 'http://app');
const nameOf = (request) => parse(request).searchParams.get('name');
const noteOpen = (request) => note('open', nameOf(request), process.pid);
const page = `<script src="/page.js"></script><script>
  if (location.protocol === 'http:') document.write('<body><iframe src="https://shop.test/' + location.search + '"></iframe>');</script>`;

async function answer(response) {
  const send = (part) => response.write(`data: ${JSON.stringify(part)}\n\n`);
  response.writeHead(200, { 'content-type': 'text/event-stream' });
  send({ type: 'text-start', id: 't' });
  for (let i = 0; i < 40; i++) {
    send({ type: 'text-delta', id: 't', delta: 'w' });
    await new Promise((resolve) => setTimeout(resolve, 100));
  }
  response.end('data: [DONE]\n\n');
}

async function serveMCP(request, response) {
  if (request.method === 'GET') noteOpen(request);
  const transport = new StreamableHTTPServerTransport({ sessionIdGenerator: undefined, enableJsonResponse: true });
  await new McpServer({ name: 'table', version: '1' }).connect(transport);
  await transport.handleRequest(request, response);
}

const server = http.createServer((request, response) => {
  const { pathname, searchParams: query } = parse(request);
  if (pathname === '/page.js') return response.end(fs.readFileSync(`${__dirname}/page.js`));
  if (pathname === '/mcp') return serveMCP(request, response);
  if (pathname === '/answer') return answer(response);
  if (pathname === '/report') {
    if (query.has('line')) note(query.get('line'));
    return response.setHeader('cache-control', 'no-store').end(fs.existsSync(`${process.env.LEDGER}.stop`) ? 'stop' : 'go');
  }
  if (pathname !== '/events') return response.setHeader('content-type', 'text/html').end(page);
  noteOpen(request);
  response.writeHead(200, { 'content-type': 'text/event-stream' }).write('data: hello\n\n');
});

new Server(server, { destroyUpgrade: false }).on('connection', (socket) => {
  noteOpen(socket.request);
  socket.on('message', () => note('got', nameOf(socket.request)));
});

const plain = new WebSocketServer({ noServer: true, perMessageDeflate: true }).on('connection', (socket, request) => {
  socket.on('error', () => {}).on('message', () => note('got', nameOf(request)));
});
const subscriptions = new WebSocketServer({ noServer: true });
async function* never() { await new Promise(() => {}); }
useServer({ schema: buildSchema('type Query { ok: Boolean } type Subscription { news: String }'), roots: { subscription: { news: never } } },
  subscriptions);
server.on('upgrade', (request, socket, head) => {
  const sockets = { '/socket': plain, '/graphql': subscriptions }[parse(request).pathname];
  if (!sockets) return;
  noteOpen(request);
  sockets.handleUpgrade(request, socket, head, (ws) => sockets.emit('connection', ws, request));
});
server.listen(3000);
