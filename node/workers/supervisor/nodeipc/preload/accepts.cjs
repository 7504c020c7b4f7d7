'use strict';
// How busy this process is, and which connections it has accepted by itself: what is reported to meshnode.
const { setInterval, setTimeout, clearInterval } = globalThis; // an app's tests may put other clocks in their place
const counter = require('./count.cjs');
const paths = require('./paths.cjs');
const { ours, ignore } = require('./words.cjs');

// Reporter tells meshnode how this process is: at once where it matters, else as often as below, and by that it gives a sign of life.
const often = 50; // ms between two reports while something changes
const soonest = 5; // ms, the same, where connections take as long, or it is not known yet whether they do,
const few = 8; // and are no more than these in the longer period: one makes no difference among many
const rarely = 2; // of these, while nothing does
const monotonic = process.hrtime;
const toMilliseconds = ([s, ns]) => s * 1e3 + ns / 1e6;
const utilisation = () => {
  try {
    return require('perf_hooks').performance.eventLoopUtilization();
  } catch {
    return { active: 0, idle: 0 }; // Node before 14.10
  }
};
class Reporter {
  constructor(send) {
    this.send = send;
    this.quiet = 0;
    this.said = '';
    this.toldAt = null;
    this.sending = false;
    this.timer = null; // while it rests
    this.ended = false;
    this.draining = false; // meshnode waits for its last connection, and may not ping again
    this.wake();
    counter.begin();
  }

  // wake begins the regular reports, and returns whether they had stopped.
  wake() {
    if (this.timer !== null || this.ended) return false;
    this.timer = setInterval(() => this.look(), often);
    this.timer.unref();
    accepts.due = true;
    accepts.few = few;
    return true;
  }

  // rest answers a ping with a report, and stops the timer: the app has no clients.
  rest(pong) {
    if (!this.draining) {
      clearInterval(this.timer);
      this.timer = null;
    }
    this.tell(accepts.figures(), pong);
  }

  look() {
    accepts.due = true;
    accepts.few = few;
    if (this.sending) return; // meshnode does not read; it does not matter what it misses
    const now = accepts.figures();
    const changed = now.open + ' ' + now.all;
    // After a long iteration the node waits for this report before it passes more messages on.
    const isLate = this.toldAt !== null && toMilliseconds(monotonic(this.toldAt)) >= rarely * often;
    if (changed === this.said && ++this.quiet < rarely && !isLate) return;
    this.said = changed;
    this.tell(now);
  }

  tell({ all, ...figures } = accepts.figures(), pong = undefined) {
    this.quiet = 0;
    this.toldAt = monotonic();
    this.sending = true;
    const { active, idle } = utilisation();
    const load = { ...figures, active, idle, paths: paths.count() };
    this.send({ ...ours, ...pong, act: 'load', load, requests: counter.take() }, () => { this.sending = false; });
  }

  end() {
    this.ended = true;
    clearInterval(this.timer);
  }
}

// accepts are the listening sockets that meshnode gave to this process, by their handles, and what came from them. The count of a server's
// connections is Node's own; those that were passed to it one by one are counted apart, and taken off.
const accepts = {
  keys: new WeakMap(), // of handles that are given to a server in a moment
  sockets: new Map(), // by key
  left: new Set(), // those whose servers have closed
  taken: {}, // by key
  all: 0,
  timed: 0, // connections whose time was taken: one at most in each period
  spent: 0,
  due: true,
  shut: false,
  epoch: 0, // of meshnode's lives
  told: ignore, // reports
  woken: ignore, // ends a rest
  few,
  telling: false,
  last: 0, // when
  passed: null, // the handle that is passed at this moment

  figures() {
    let open = 0;
    let held = false;
    for (const socket of this.left) if (!(socket.server._connections > 0)) this.left.delete(socket);
    for (const socket of [...this.sockets.values(), ...this.left]) {
      open += Math.max(0, socket.server._connections - socket.passed);
      held = held || socket.server.maxConnections != null;
    }
    const { taken, timed, spent, shut, all } = this;
    return { open, taken, timed, spent, held, shut, all };
  },

  // begin follows what a server accepts.
  begin(key, server, handle) {
    const before = this.sockets.get(key);
    if (before) this.left.add(before);
    const socket = { server, handle, passed: 0, shut: false };
    this.sockets.set(key, socket);
    this.taken[key] = this.taken[key] || 0;
    const { onconnection } = handle;
    handle.onconnection = function (error, client) {
      if (client !== accepts.passed && !error) {
        accepts.taken[key]++;
        accepts.all++;
        counter.begin();
        accepts.woken();
        if (accepts.due) accepts.time(client);
        if (accepts.few > 0 && (accepts.timed === 0 || accepts.spent >= soonest * accepts.timed)) {
          accepts.few--;
          accepts.soon();
          whenClosed(client, () => accepts.soon());
        }
      }
      return onconnection.apply(this, arguments);
    };
    if (this.shut) this.stop(socket);
  },

  // soon has all reported in a moment: one connection more or less makes a difference here.
  soon() {
    if (this.telling) return;
    this.telling = true;
    setTimeout(() => {
      this.telling = false;
      this.last = Date.now();
      this.told();
    }, Math.min(Math.max(this.last + soonest - Date.now(), 1), soonest)).unref();
  },

  time(client) {
    this.due = false;
    const since = process.hrtime();
    whenClosed(client, () => {
      this.timed++;
      const [s, ns] = process.hrtime(since);
      this.spent += s * 1e3 + ns / 1e6;
    });
  },

  // pass takes note of a connection that meshnode passes to a server here.
  pass(key, client) {
    this.passed = client;
    const socket = this.sockets.get(key);
    if (!socket) return;
    const { epoch } = this;
    socket.passed++;
    whenClosed(client, () => { if (epoch === this.epoch) socket.passed--; });
  },

  // adopt counts all that is open as our own: another life of meshnode does not know what the one before has passed.
  adopt() {
    this.epoch++;
    for (const socket of [...this.sockets.values(), ...this.left]) socket.passed = 0;
  },

  // stop closes a listening socket under its server, which goes on with what is passed to it.
  stop(socket) {
    if (socket.shut) return;
    socket.shut = true;
    const { handle } = socket;
    const name = {};
    const failed = handle.getsockname(name);
    handle.getsockname = (out) => { Object.assign(out, name); return failed; };
    Object.getPrototypeOf(handle).close.call(handle);
  },

  // end is the end of a server that accepted by itself.
  end(key) {
    const socket = this.sockets.get(key);
    if (!socket) return;
    this.sockets.delete(key);
    this.left.add(socket);
    this.stop(socket);
    this.told();
  },

  stopAll() {
    this.shut = true;
    for (const socket of this.sockets.values()) this.stop(socket);
  },
};

function whenClosed(handle, then) {
  const { close } = handle;
  let open = true;
  handle.close = function () {
    if (open) then();
    open = false;
    return close.apply(this, arguments);
  };
}

module.exports = { Reporter, accepts };
