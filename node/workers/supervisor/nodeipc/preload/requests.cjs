'use strict';
// Connections on which meshnode passes on the requests of many clients, one after the other. The first header of each request names its
// client, and the app sees that client's address, as if the connection was the client's own.
const rawName = 'Meshnode-Client';
const name = rawName.toLowerCase();
const shared = Symbol('meshnode'); // on a handle: its last request, and that request's client
const askReceipt = ' receipt'; // follows the client's address
const receipt = 'HTTP/1.1 102 Processing\r\nMeshnode-Receipt: 1\r\n\r\n';
const { setImmediate } = globalThis; // an app's tests may put another one in its place
let owed = [];
let keys = null; // of a request's private properties
let listening = false;

function findKeys(request) {
  const all = Object.getOwnPropertySymbols(request);
  return { count: all.find((key) => key.description === 'kHeadersCount'), headers: all.find((key) => key.description === 'kHeaders') };
}

// removeHeader acts before Node parses the headers, because a deleted property makes their object slow for the app too. Node parses by its
// own count of rawHeaders.
function removeHeader(request) {
  keys = keys || findKeys(request);
  const parsed = keys.count && keys.headers ? request[keys.headers] : request.headers;
  if (parsed) delete parsed[name];
  request.rawHeaders.shift();
  request.rawHeaders.shift();
  if (keys.count) request[keys.count] -= 2;
}

function parseClient(client) {
  const colon = client.lastIndexOf(':');
  const port = Number(client.slice(colon + 1));
  // The address is as in X-Forwarded-For, also where the server takes both families.
  if (client[0] === '[') return { address: client.slice(1, colon - 1), family: 'IPv6', port };
  return { address: client.slice(0, colon), family: 'IPv4', port };
}

// meshnode holds further requests back until the event loop has dealt with this one. The answer shows that, or else a receipt.
function giveReceipts() {
  const all = owed;
  owed = [];
  for (const { socket, written } of all) {
    if (socket.writable && socket.bytesWritten === written) socket.write(receipt, 'latin1');
  }
}

// SocketView is the Proxy handler that shows a socket with the client of an earlier request. Node's getters of remoteAddress, remotePort
// and remoteFamily read _peername.
class SocketView {
  constructor({ _peername, encrypted }) {
    this.peer = _peername;
    this.encrypted = encrypted;
  }

  get(socket, key, view) {
    if (key === '_peername') return this.peer;
    return key === 'encrypted' ? this.encrypted : Reflect.get(socket, key, view);
  }
}

// lendSocket gives the listeners of a response that ends late the real socket, with their own client. Apps use it as the key of a map.
function lendSocket(response, request, socket) {
  const { emit } = response;
  const view = request.socket;
  response.emit = function emitWithSocket(...args) {
    if (request.socket !== view) return emit.apply(this, args);
    const { _peername, encrypted } = socket;
    Object.assign(socket, { _peername: view._peername, encrypted: view.encrypted });
    request.socket = socket;
    try {
      return emit.apply(this, args);
    } finally {
      request.socket = view;
      Object.assign(socket, { _peername, encrypted });
    }
  };
}

// keepClient lets a request keep its client when the next request takes the socket. Until then it has the real socket, which apps compare.
function keepClient(request, socket) {
  if (request.socket !== socket) return; // the app has put something else there
  request.socket = new Proxy(socket, new SocketView(socket));
  if (request.client === socket) request.client = request.socket; // apps also keep a database client under that name
  // A response with a Content-Length is complete for meshnode before the app calls end, as with a piped file.
  if (socket._httpMessage) lendSocket(socket._httpMessage, request, socket);
}

// meshnode closes an idle connection itself. After a stall, Node's timer would close it with the next request unread.
function timeOutUnlessIdle() {
  if (this._httpMessage) Object.getPrototypeOf(this)._onTimeout.call(this);
}

function onStart({ request, socket }) {
  const handle = socket._handle;
  const last = handle ? handle[shared] : undefined;
  if (last === undefined || request.rawHeaders[0] !== rawName) return;
  let client = request.rawHeaders[1];
  if (client.endsWith(askReceipt)) {
    client = client.slice(0, -askReceipt.length);
    if (owed.push({ socket, written: socket.bytesWritten }) === 1) setImmediate(giveReceipts);
  }
  removeHeader(request);
  if (last.request === null) socket._onTimeout = timeOutUnlessIdle;
  else keepClient(last.request, socket);
  last.request = request;
  // Frameworks ask the socket whether the client speaks TLS, unless they trust the address that it has as a proxy's.
  socket.encrypted = request.headers['x-forwarded-proto'] === 'https' || undefined;
  if (client === last.client) return;
  last.client = client;
  socket._peername = parseClient(client);
}

function share(handle) {
  handle[shared] = { request: null, client: '' };
  if (listening) return;
  listening = true;
  require('diagnostics_channel').channel('http.server.request.start').subscribe(onStart);
}

const isShared = (socket) => socket._handle?.[shared] !== undefined;

module.exports = { share, isShared };
