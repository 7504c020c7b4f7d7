'use strict';
// Connections on which meshnode passes on the requests of many clients, one after the other. The first header of each request names its
// client, and the app sees that client's address, as if the connection was the client's own.
const rawName = 'Meshnode-Client';
const name = rawName.toLowerCase();
const shared = Symbol('meshnode'); // on a handle: the client of its last request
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
  // Frameworks ask the socket whether the client speaks TLS, unless they trust the address that it has as a proxy's.
  socket.encrypted = request.headers['x-forwarded-proto'] === 'https' || undefined;
  if (client === last) return;
  handle[shared] = client;
  socket._peername = parseClient(client);
}

function share(handle) {
  handle[shared] = '';
  if (listening) return;
  listening = true;
  require('diagnostics_channel').channel('http.server.request.start').subscribe(onStart);
}

module.exports = { share };
