'use strict';
// Counts the requests of this process's HTTP servers, by Node's own channels. It has no timer: the counts go with the next report.
const { hrtime } = process; // an app's tests may put another clock in its place

const state = Symbol('meshnode');
const checks = new WeakSet(); // handles of meshnode's health checks
const channels = []; // Node forgets a channel that nobody holds
const buckets = 38; // as in balancer/stats
const overdueTime = 4096; // ms, likewise
const open = new Set(); // sockets
const clientGone = 499;
const dropped = 502; // the app has closed the connection without a whole response
const classes = new Int32Array(5);
const durations = new Int32Array(buckets);
const milliseconds = new Float64Array(1); // V8 would allocate each new value of a variable
let overdue = 0;
let counted = false;
let looked = 0; // when overdue requests were last looked for

// now is in milliseconds. performance.now() costs more, because it checks its receiver.
function now() {
  const parts = hrtime();
  return parts[0] * 1e3 + parts[1] / 1e6;
}

// findResponse returns the response that a socket's client waits for. To store it for each request would cost the garbage collector
// more than all the counting.
function findResponse(socket) {
  return socket[state].pending > 0 ? socket._httpMessage : null;
}

// A stream has no duration to judge. headersSent would not do: it is true after writeHead, before anything is sent.
const isStream = (response) => response._headerSent;

function count(status) {
  classes[status < 200 ? 0 : Math.min((status / 100) | 0, 5) - 1]++;
  counted = true;
}

function time(s) {
  const spent = now() - s.since;
  if (spent > overdueTime && s.overdue !== s.since) overdue++;
  const units = Math.min(spent * 8, 0x7fffffff) | 0;
  const shift = 30 - Math.clz32(units);
  durations[units < 2 ? 0 : Math.min(2 * shift + ((units >> shift) & 1) + 1, buckets - 1)]++;
  milliseconds[0] += spent;
}

function onClose(hadError) {
  const response = findResponse(this);
  open.delete(this);
  if (!response) return;
  const s = this[state];
  const clientLeft = this.readableEnded || (hadError && !response.errored);
  // A stream ends well if its client leaves, or if it has lasted.
  const wasStream = isStream(response) && (clientLeft || now() - s.since > overdueTime);
  if (wasStream) count(response.statusCode);
  else count(clientLeft ? clientGone : dropped);
  if (!wasStream || s.overdue === s.since) time(s); // only a duration tells meshnode that a hang is over
}

function onStart({ socket }) {
  let s = socket[state];
  if (s === undefined) {
    s = socket[state] = { pending: 0, since: 0.5, overdue: -0.5, check: checks.has(socket._handle) };
    socket.on('close', onClose);
    open.add(socket);
  }
  if (s.check) return;
  s.pending++;
  s.since = now();
}

function onFinish({ response, socket }) {
  const s = socket[state];
  if (s === undefined || s.check) return;
  count(Reflect.get(response, 'statusCode') | 0); // Express changes each response's prototype, which makes a plain read slower
  time(s);
  if (s.pending > 0) s.pending--;
}

function begin() {
  if (channels.length > 0) return;
  try {
    const { channel } = require('diagnostics_channel');
    for (const [name, listener] of [['http.server.request.start', onStart], ['http.server.response.finish', onFinish]]) {
      channels.push([channel(name), listener]);
      channel(name).subscribe(listener);
    }
  } catch {
    // Node before 14.17
  }
}

// end leaves the counting to meshnode, as long as that reads this app's requests.
function end() {
  for (const [channel, listener] of channels.splice(0)) channel.unsubscribe(listener);
}

function findOverdue() {
  looked = now();
  for (const socket of open) {
    if (socket._handle === null && !socket.destroyed) { // it was sent to another process, and never closes here
      open.delete(socket);
      continue;
    }
    const s = socket[state];
    const response = findResponse(socket);
    if (!response || looked - s.since <= overdueTime) continue;
    if (s.overdue === s.since && isStream(response)) { // its hang is over
      time(s);
      s.since = looked;
      counted = true;
    } else if (s.overdue !== s.since && !isStream(response)) {
      s.overdue = s.since;
      overdue++;
      counted = true;
    }
  }
}

// take returns the counts since its last call, or nothing.
function take() {
  if (open.size > 0 && now() - looked > 1000) findOverdue();
  if (!counted) return undefined;
  const requests = { classes: [...classes], durations: [...durations], overdue, time: { worker: milliseconds[0] / 1000 } };
  classes.fill(0);
  durations.fill(0);
  milliseconds[0] = 0;
  overdue = 0;
  counted = false;
  return requests;
}

module.exports = { begin, end, take, checks };
