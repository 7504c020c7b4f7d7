'use strict';
// A program of its own, as PM2's fork mode has it: Node's cluster module knows nothing of meshnode, and the app is the primary of its own workers.
// The node holds the listening sockets all the same, so that clients wait while the program is replaced. A listen call has to be answered
// before it returns, as under plain Node; so it is asked over a socket that is read at once. Connections come over Node's own channel.
const { readSync, writeSync } = require('fs');
const { Server } = require('net');
const { resolve } = require('path');
const { setInterval, clearInterval } = globalThis; // an app's tests may put other clocks in their place
const { accepts } = require('./accepts.cjs');
const { listen, reporter, send } = require('./channel.cjs');
const { hurry } = require('./leave.cjs');
const { ignore, full, bindError, readTicketKeys, shareTicketKeys } = require('./words.cjs');

const servers = new Map(); // by key
let seq = 0;
let desk = Number(process.env.MESHNODE_DESK); // the socket for questions
delete process.env.MESHNODE_DESK;
let living; // keeps the process alive while a server listens

hurry();

const tell = (message) => send({ cmd: 'NODE_CLUSTER', ...message, seq: ++seq });

// ask waits for meshnode's answer; null is none, as after an upgrade of the node.
function ask(question) {
  const number = ++seq;
  const room = Buffer.alloc(64 << 10);
  try {
    writeSync(desk, JSON.stringify({ cmd: 'NODE_CLUSTER', act: 'queryServer', index: 0, data: null, ...question, seq: number }));
    for (;;) {
      const answer = JSON.parse(room.toString('utf8', 0, readSync(desk, room)));
      if (answer.ack === number) return answer; // else one that came too late
    }
  } catch {
    desk = NaN;
    return null;
  }
}

function holdOn() {
  const held = [...servers.values()].some((handle) => handle.hasRef());
  if (held && !living) living = setInterval(ignore, 0x7fffffff);
  if (held || !living) return;
  clearInterval(living);
  living = undefined;
}

// Handle looks to a server as the system's own does.
class Handle {
  constructor(owner, key, sockname) {
    this.owner = owner;
    this.key = key;
    this.sockname = sockname;
    this.held = true;
    this.own = null; // a listening socket that meshnode has passed
    servers.set(key, this);
    holdOn();
  }

  listen() { return 0; }

  onconnection() {}

  getsockname(out) {
    Object.assign(out, this.sockname);
    return 0;
  }

  hasRef() { return this.held; }

  ref() {
    this.held = true;
    holdOn();
  }

  unref() {
    this.held = false;
    holdOn();
  }

  // accept has the server accept by itself from a listening socket.
  accept(handle) {
    this.own = handle;
    handle.onconnection = (error, client) => this.onconnection(error, client);
    accepts.begin(this.key, this.owner, handle);
    handle.listen(0x7fffffff); // as many may wait as the kernel allows: nobody else can take them
    handle.unref();
    reporter.tell();
  }

  close(done) {
    if (servers.get(this.key) === this) {
      servers.delete(this.key);
      tell({ act: 'close', key: this.key });
      if (this.own) accepts.end(this.key);
      holdOn();
    }
    if (typeof done === 'function') setImmediate(done);
  }
}

function connection({ key, seq: number }, client) {
  const handle = servers.get(key);
  const accepted = handle !== undefined && !full(handle.owner);
  send({ cmd: 'NODE_CLUSTER', ack: number, accepted, seq: ++seq });
  if (!accepted) {
    client.close();
    return;
  }
  accepts.pass(key, client);
  handle.onconnection(0, client);
}

listen((message, handle) => {
  if (!handle) return;
  if (message.act === 'newconn') connection(message, handle);
  if (message.act !== 'own') return;
  const server = servers.get(message.key);
  if (server && server.owner._handle === server) {
    server.accept(handle);
    return;
  }
  handle.close(); // the app deals its connections out to workers of its own, so that none would be counted here
  accepts.stopAll();
  reporter.tell();
});

// An app may disconnect from whoever has started it, and serve on. Its connections come over the same channel, so that stays open.
process.disconnect = function () {
  if (!this.connected) return;
  this.connected = false;
  this.channel.unref();
  process.nextTick(() => this.emit('disconnect'));
};

const listen2 = Server.prototype._listen2;
const { listen2: plain } = require('./link.cjs');
Server.prototype._listen2 = function (...args) {
  const [address, port, addressType, , fd, flags] = args;
  if (this._handle || fd >= 0 || Number.isNaN(desk) || !(port > 0 || port === -1)) return listen2.apply(this, args);
  const question = { address: (port < 0 ? resolve(address) : address) || null, port, addressType, flags };
  question.data = readTicketKeys(this) ?? null;
  const answer = ask(question);
  if (answer === null) return listen2.apply(this, args);
  if (answer.plain) return plain.apply(this, args);
  if (answer.errno) {
    process.nextTick(() => this.emit('error', bindError(answer.errno, question)));
    return undefined;
  }
  shareTicketKeys(this, answer.data);
  this._handle = new Handle(this, answer.key, answer.sockname);
  this.once('listening', () => tell({ act: 'listening', key: answer.key, port }));
  return listen2.apply(this, args);
};
