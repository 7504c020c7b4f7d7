'use strict';
// Socket.IO with the Redis adapter, graphql-ws and an event stream. Each pushes its worker's name five times a second, which takes TICK_MS.
const http = require('http');
const { createAdapter } = require('@socket.io/redis-adapter');
const { buildSchema } = require('graphql');
const { useServer } = require('graphql-ws/use/ws');
const { createClient } = require('redis');
const { Server } = require('socket.io');
const { WebSocketServer } = require('ws');

const worker = `${process.env.MESHNODE_NODE}/${process.pid}`;
const cell = new Int32Array(new SharedArrayBuffer(4));

async function* tick(isOpen = () => true) {
  for (let due = Date.now(); isOpen(); due = Math.max(due + 200, Date.now() - 200)) {
    await new Promise((resolve) => setTimeout(resolve, due - Date.now()));
    Atomics.wait(cell, 0, 0, Number(process.env.TICK_MS));
    yield { worker };
  }
}

const page = `<script>for (let i = 0; i < 5; i++) new EventSource('/events').onmessage = (e) => console.log('client', i, e.data, 'end');</script>`;
const server = http.createServer(async (request, response) => {
  if (request.url === '/shout') io.emit('worker', 'shout');
  if (request.url !== '/events') return response.setHeader('content-type', 'text/html').end(page);
  response.writeHead(200, { 'content-type': 'text/event-stream' });
  for await (const event of tick(() => !response.destroyed)) response.write(`data: ${event.worker}\n\n`);
});

const io = new Server(server, { destroyUpgrade: false });
io.on('connection', async (socket) => {
  for await (const event of tick(() => socket.connected)) socket.emit('worker', event.worker);
});

const subscriptions = new WebSocketServer({ noServer: true });
useServer({ schema: buildSchema('type Query { ok: Boolean } type Subscription { worker: String }'), roots: { subscription: { worker: () => tick() } } },
  subscriptions);
server.on('upgrade', (request, socket, head) => {
  if (request.url === '/graphql') subscriptions.handleUpgrade(request, socket, head, (ws) => subscriptions.emit('connection', ws, request));
});

const publisher = createClient({ url: process.env.REDIS_URL });
const subscriber = publisher.duplicate();
Promise.all([publisher.connect(), subscriber.connect()]).then(() => {
  io.adapter(createAdapter(publisher, subscriber));
  server.listen(3000);
});
