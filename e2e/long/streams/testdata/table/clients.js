'use strict';
// One client of each kind, with its library's defaults: in a page, or as node clients.js ORIGIN. Those that can send do so all the time.
const { fetchEventSource } = require('@microsoft/fetch-event-source');
const { Client } = require('@modelcontextprotocol/sdk/client/index.js');
const { StreamableHTTPClientTransport } = require('@modelcontextprotocol/sdk/client/streamableHttp.js');
const { DefaultChatTransport } = require('ai');
const { createClient } = require('graphql-ws');
const { retry } = require('rxjs');
const { webSocket } = require('rxjs/webSocket');
const { io } = require('socket.io-client');

const isPage = typeof location !== 'undefined';
const origin = isPage ? location.origin : process.argv[2];
const runtime = isPage ? `${location.search.slice(1)}-${location.protocol === 'https:' ? 'h2' : 'h1'}` : 'node';
const Socket = isPage ? WebSocket : require('ws');
if (!isPage) Object.assign(globalThis, { window: globalThis, document: { addEventListener() {}, removeEventListener() {} } });

const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const url = (path, kind) => `${origin}${path}?name=${runtime}/${kind}`;
const socketURL = (path, kind) => url(path, kind).replace('http', 'ws');
const report = (line) => fetch(`${origin}/report${line ? `?line=${encodeURIComponent(line)}` : ''}`).then((response) => response.text());
const message = 'x'.repeat(2000); // ws compresses from 1 kB on
let isStopped = false;

// keepSending calls trySend, which tells whether its client has taken a message.
async function keepSending(kind, trySend) {
  let sent = 0;
  for (; !isStopped; await sleep(100)) if (trySend()) sent++;
  await report(`sent ${runtime}/${kind} ${sent}`);
}

let plain;
function connect() {
  plain = new Socket(socketURL('/socket', 'WebSocket'));
  Object.assign(plain, { onerror() {}, onclose: () => setTimeout(connect, 500) });
}
connect();
keepSending('WebSocket', () => plain.readyState === Socket.OPEN && !plain.send(message));

let opened;
const subject = webSocket({ url: socketURL('/socket', 'RxJS'), WebSocketCtor: Socket, openObserver: { next: (e) => { opened = e.target; } } });
subject.pipe(retry({ delay: 500 })).subscribe();
keepSending('RxJS', () => opened?.readyState === Socket.OPEN && !subject.next(message));

io(url('', 'Socket.IO'), { forceNew: true });
createClient({ url: socketURL('/graphql', 'graphql-ws'), webSocketImpl: Socket })
  .subscribe({ query: 'subscription { news }' }, { next() {}, error() {}, complete() {} });
if (isPage) new EventSource(url('/events', 'EventSource'));
fetchEventSource(url('/events', 'fetch-event-source'), { openWhenHidden: true });
new Client({ name: 'table', version: '1' }).connect(new StreamableHTTPClientTransport(new URL(url('/mcp', 'MCP'))));

// An answer is whole, or fails.
async function readAnswer() {
  const chat = new DefaultChatTransport({ prepareReconnectToStreamRequest: () => ({ api: `${origin}/answer` }) });
  const reader = (await chat.reconnectToStream({ chatId: 'c' })).getReader();
  let parts = 0;
  while (!(await reader.read()).done) parts++;
  return parts === 41 ? 'whole' : 'short';
}

(async () => {
  while (!isStopped) isStopped = (await report(`answer ${runtime} ${await readAnswer().catch(() => 'failed')}`)) === 'stop';
})();
