'use strict';
// The listeners on Unix paths that all workers of an app share. The node never sees their connections, so they are counted here.
const listeners = new Map(); // by server; null once its handle is closed

function follow(server, handle) {
  listeners.set(server, handle);
  server.once('close', () => listeners.delete(server));
}

// count includes the open listeners, so that it stays above 0 until no further client can come.
function count() {
  let sum = 0;
  for (const [server, handle] of listeners) sum += server._connections + (handle ? 1 : 0);
  return sum;
}

// close leaves new clients to the other workers. It bypasses the cluster module's close, which would tell the node to forget the socket.
function close() {
  for (const [server, handle] of listeners) {
    if (handle) Object.getPrototypeOf(handle).close.call(handle);
    listeners.set(server, null);
  }
}

module.exports = { follow, count, close };
