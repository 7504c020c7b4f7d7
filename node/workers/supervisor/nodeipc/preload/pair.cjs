'use strict';
// A connection from another server, or of a site, is one end of a Unix socket pair. Apps take it for TCP, so it has to act as that.
const { Socket, isIP } = require('net');

const paired = Symbol('meshnode'); // on a handle
const addresses = new Map(); // by listener key

// findAddress returns where a listener is. Its key is host:port:family, with an index for port 0.
// As behind any proxy, one on all addresses is reached by loopback.
function findAddress(key) {
  const [, host, port] = /^(.*?):(\d+):[46](:\d+)?$/.exec(key) ?? [];
  const address = isIP(host) && host !== '0.0.0.0' && host !== '::' ? host : '127.0.0.1';
  return { address, port: Number(port), family: `IPv${isIP(address)}` };
}

// Node throws for anything but TCP. A pair cannot carry a reset, so the client sees the connection end.
function allowReset() {
  const { resetAndDestroy } = Socket.prototype;
  if (!resetAndDestroy) return; // before Node 16.17
  Socket.prototype.resetAndDestroy = function () { return this._handle?.[paired] ? this.destroy() : resetAndDestroy.call(this); };
}

function getsockname(out) {
  Object.assign(out, this[paired]);
  return 0;
}

function actAsTCP(handle, key) {
  if (addresses.size === 0) allowReset();
  if (!addresses.has(key)) addresses.set(key, findAddress(key));
  handle[paired] = addresses.get(key);
  handle.getsockname = getsockname;
}

module.exports = { actAsTCP };
