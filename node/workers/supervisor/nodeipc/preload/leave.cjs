'use strict';
const { setTimeout, setImmediate } = globalThis; // an app's tests may put other clocks in their place
const { stopWatching } = require('./timers.cjs');

// Clients are asked to leave by a word that each protocol has: "Connection: close" with the next answer; or GOAWAY, and what is under way is finished.
// All are when meshnode says drain; when it says part, those that came by another server, which is about to stop: they come back by whichever door
// is open.
let draining = false;
let parted = 0; // how often meshnode has said so
const forwarded = new WeakMap(); // of the handles of connections that came by another server: how often it had before they came
const sessions = new Map(); // of HTTP/2: their handles
let asking = false;

function leaves(handle) {
  if (draining) return true;
  return (forwarded.get(handle) ?? forwarded.get(handle?._parent)) < parted; // TLS lies over the connection's own
}

function ask() {
  for (const [session, handle] of sessions) if (leaves(handle)) goaway(session, handle);
  if (asking) return;
  asking = true;
  try {
    require('diagnostics_channel').channel('http.server.request.start').subscribe(({ socket, response }) => {
      if (leaves(socket._handle)) last(response);
    });
  } catch {
    // Node before 15.1: no such channel; clients are cut when they have been waited for long enough.
  }
}

// goaway asks the client of a session of HTTP/2 to leave. Node refuses a request that comes in before its GOAWAY has been sent, and then its memory may be
// corrupted (nodejs/node#39076, #65093). So nothing is read until that is sent, which is before setImmediate calls back.
function goaway(session, handle) {
  if (session.closed) return;
  handle.readStop();
  session.close();
  setImmediate(() => handle.readStart());
}

// drain is said twice: at the beginning, and when half of the time is over. By then a connection that is still kept was not used since, and what is asked on it now may
// not be answered in time.
function drain() {
  if (draining) {
    Object.assign(patience, { while: 500, used: true });
    dismiss(new Map());
    return;
  }
  draining = true;
  ask();
  dismiss(new Map());
}

// dismiss closes connections on which nothing was asked for a while. Some clients open more of them than they use, and Node waits for those to the end. One that
// was used and is kept may be asked the next thing at this very moment: Node closes it by itself, after its keepAliveTimeout, unless new clients wait for
// this process to end (hurry). before holds what had come in on each at the last look.
const patience = { while: 5000, used: false }; // ms; whether used ones go too
function dismiss(before) {
  const now = new Map();
  for (const socket of process._getActiveHandles()) {
    if (!socket.server || !socket.parser || socket._httpMessage || socket.destroyed) continue; // no client of HTTP, or an answer is under way
    if (before.get(socket) !== socket.bytesRead) now.set(socket, socket.bytesRead);
    else if (patience.used || socket.bytesRead === 0) socket.end();
  }
  setTimeout(dismiss, patience.while, now).unref();
}

// hurry is for a program that is replaced by one that cannot run beside it.
function hurry() { Object.assign(patience, { while: 1000, used: true }); }

function part() {
  parted++;
  ask();
}

// cut ends the connections that have outlasted the drain. On those without a response, the handler of the stop signal may say goodbye.
function cut() {
  const listClients = () => process._getActiveHandles().filter((socket) => socket.server);
  for (const socket of listClients()) if (socket._httpMessage) socket.destroy();
  setTimeout(() => listClients().forEach((socket) => socket.destroy()), 400).unref();
}

// end has nothing of meshnode's keep the process alive any more, once it was told to end: neither the servers, to which nobody comes, nor the channel. It
// stays open all the same, for an app that says something to its parent at the very end, or takes its loss for a reason to leave at once.
function end() {
  const { Server } = require('net');
  const open = process._getActiveHandles().filter((handle) => handle instanceof Server);
  for (const server of [...servers, ...open]) server.unref();
  if (process.channel) process.channel.unref();
}
const servers = new Set(); // that listen

// follow keeps account of a server, and of its sessions if they are of HTTP/2.
function follow(server) {
  servers.add(server);
  server.prependOnceListener('connection', stopWatching);
  server.once('close', () => servers.delete(server));
  if (!/^Http2(Secure)?Server$/.test(server.constructor.name)) return;
  server.on('session', (session) => {
    if (session.destroyed) return;
    const handle = session.socket._handle;
    sessions.set(session, handle);
    session.once('close', () => sessions.delete(session));
    if (leaves(handle)) goaway(session, handle);
  });
}

// last has an answer be the connection's last. An app may have written the header itself, as proxies do: then it says otherwise.
function last(response) {
  const { _storeHeader } = response;
  response.shouldKeepAlive = false;
  response._storeHeader = function (line, headers) {
    if (keeps(this.getHeader('connection'))) this.setHeader('connection', 'close');
    return _storeHeader.call(this, line, closing(headers));
  };
}

// keeps tells whether a header keeps the connection: one that changes its protocol is left alone.
const keeps = (value) => value !== undefined && !/upgrade|close/i.test(String(value));

// closing is what was given to writeHead, with a header that closes the connection in the place of one that keeps it.
function closing(headers) {
  const named = (name) => String(name).toLowerCase() === 'connection';
  if (!Array.isArray(headers)) {
    const name = Object.keys(headers || {}).find(named);
    return name && !Array.isArray(headers[name]) && keeps(headers[name]) ? { ...headers, [name]: 'close' } : headers;
  }
  if (Array.isArray(headers[0])) return headers.map(([name, value]) => [name, named(name) && keeps(value) ? 'close' : value]);
  return headers.map((value, i) => (i % 2 === 1 && named(headers[i - 1]) && keeps(value) ? 'close' : value));
}

// came notes a connection that came by another server.
function came(handle) { forwarded.set(handle, parted); }

module.exports = { drain, part, follow, came, cut, end, hurry, servers };
