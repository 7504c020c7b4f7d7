'use strict';
// The private names of Node.js without which the other parts cannot work. "Private names" in node/workers/supervisor/DESIGN.md lists all in use.
const { Server } = require('net');

function listMissing() {
  const needed = { _listen2: Server.prototype._listen2, _getActiveHandles: process._getActiveHandles };
  if (process.channel) needed._send = process._send;
  return Object.keys(needed).filter((name) => typeof needed[name] !== 'function');
}

// Node.js 27 warns of each call of _listen2 (DEP0208). The app has made none, and with --throw-deprecation it would end.
function findListen2() {
  const original = Server.prototype._listen2;
  return function listen2(...args) {
    if (process.noDeprecation) return original.apply(this, args);
    process.noDeprecation = true;
    try {
      return original.apply(this, args);
    } finally {
      delete process.noDeprecation;
    }
  };
}

module.exports = { listMissing, findListen2 };
