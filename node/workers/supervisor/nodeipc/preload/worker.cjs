'use strict';
// A worker of Node's cluster: its module speaks with meshnode by itself. Where that gives it a listening socket of its own, what comes from it
// is counted.
const { Server } = require('net');
const { accepts } = require('./accepts.cjs');
const { listen, reporter } = require('./channel.cjs');
const paths = require('./paths.cjs');
const { findListen2 } = require('./private.cjs');

// What an app says after it has disconnected is passed over, as by PM2.
const { send } = process;
process.send = function (...args) { return this.connected ? send.apply(this, args) : undefined; };

const sharedPaths = new WeakSet(); // handles

listen((message, handle) => {
  if (!handle || message.cmd !== 'NODE_CLUSTER') return;
  if (message.act === 'newconn') accepts.pass(message.key, handle);
  else if (message.errno === 0 && !message.alone && handle.constructor.name === 'TCP') accepts.keys.set(handle, message.key);
  else if (message.errno === 0 && handle.constructor.name === 'Pipe') sharedPaths.add(handle);
});

const listen2 = findListen2();
Server.prototype._listen2 = function (...args) {
  const handle = this._handle;
  if (sharedPaths.has(handle)) paths.follow(this, handle);
  const key = handle ? accepts.keys.get(handle) : undefined;
  if (key === undefined) return listen2.apply(this, args);
  args[3] = 0x7fffffff; // as many may wait as the kernel allows: nobody else can take them
  const out = listen2.apply(this, args);
  if (this._handle === handle) {
    accepts.begin(key, this, handle);
    this.once('close', () => reporter.tell());
    reporter.tell();
  }
  return out;
};
