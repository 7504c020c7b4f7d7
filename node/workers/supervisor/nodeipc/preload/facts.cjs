'use strict';
// Tells meshnode, when it asks, what shows whether this process can be one of many. Nothing here runs for each request.
const net = require('net');
const Module = require('module');
const { servers } = require('./leave.cjs');
const { hasTimer } = require('./timers.cjs');

const maxPorts = 64;
const maxPackages = 4000;
const brokerPorts = [6379, 6380, 26379, 4222]; // Redis, with TLS, Sentinel; NATS
const brokerName = /redis|valkey|nats/i;
const maxCommands = 50;
const maxCommandBytes = 1024;
const subscription = /(^|\n)([ps]?subscribe|xread|xreadgroup)[\r ]|(^|\n)SUB /i;
const brokers = new Set();
let subscribes = false;
const reached = new Set([80, 443]); // ports and paths; the first two say nothing

// The arguments are a port or a path, the options, or an array of those that net.connect has made.
function findTarget(first) {
  const options = Array.isArray(first) ? first[0] : first;
  const target = typeof options === 'object' ? options?.path || options?.port : options;
  return Number(target) || target;
}

// A .env file has been read by now, so the variables name every broker that is not on its usual port.
function isBroker(to) {
  if (typeof to !== 'number') return brokerName.test(to);
  const named = Object.entries(process.env).filter((pair) => brokerName.test(pair.join('='))).flatMap(([, value]) => value.match(/\d+/g) || []);
  return brokerPorts.includes(to) || named.includes(String(to));
}

// A subscriber has a connection of its own, so the first commands tell.
function watchCommands(socket) {
  const { write } = socket;
  let left = maxCommands;
  socket.write = function (chunk, ...rest) {
    const start = typeof chunk === 'string' ? chunk.slice(0, maxCommandBytes) : Buffer.from(chunk.subarray?.(0, maxCommandBytes) ?? '').toString();
    subscribes ||= subscription.test(start);
    if (subscribes || --left === 0) socket.write = write;
    return write.call(this, chunk, ...rest);
  };
}

const { connect } = net.Socket.prototype;
net.Socket.prototype.connect = function (...args) {
  const target = findTarget(args[0]);
  const result = connect.apply(this, args);
  if (reached.size < maxPorts && !reached.has(target)) {
    if (brokers.size < maxPorts && isBroker(target)) brokers.add(target);
    this.once('connect', () => reached.add(target));
  }
  if (!subscribes && brokers.has(target)) watchCommands(this);
  return result;
};

function listPackages() {
  const names = new Set();
  for (const file of Object.keys(Module.createRequire(process.execPath).cache)) {
    const start = file.lastIndexOf('/node_modules/');
    if (start < 0 || names.size >= maxPackages) continue;
    const [first, second] = file.slice(start + '/node_modules/'.length).split('/', 2);
    names.add(first[0] === '@' ? `${first}/${second}` : first);
  }
  return [...names];
}

const isPlainHTTP = (server) => 'httpAllowHalfOpen' in server && !server.setSecureContext && server.listenerCount('request') > 0;

// An imported ES module is in no cache that can be read. Node.js loads the code for such modules at their first use, and lists that.
function hasImported() {
  const loaded = process.moduleLoadList;
  const listsInternals = loaded.some((name) => name.includes('internal/modules/'));
  return !listsInternals || loaded.some((name) => name.endsWith('/esm/module_job'));
}

function collect() {
  try {
    const main = Module.createRequire(process.execPath).main?.filename;
    const hasBroker = [...reached].slice(2).some(isBroker);
    return {
      packages: listPackages(),
      complete: main !== undefined && !main.includes('/node_modules/') && !hasImported(), // a launcher may load the app in its own way
      websockets: [...servers].some((server) => server.listenerCount('upgrade') > 0),
      debugPort: process.debugPort,
      broker: hasBroker,
      onlyCaches: hasBroker && !subscribes,
      timer: hasTimer(),
      watchesTimers: true,
      http: servers.size > 0 && [...servers].every(isPlainHTTP),
    };
  } catch {
    return undefined; // a Node that is not as we know it
  }
}

module.exports = { collect };
