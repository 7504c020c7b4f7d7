'use strict';
// Runs in place of all other parts on a Node.js that lacks a private name, so it uses only public ones.
const { lookup } = require('dns');
const net = require('net');
const { ours, ignore } = require('./words.cjs');

const { listen } = net.Server.prototype;

// readOptions returns the options of a listen call on a fixed TCP port, or null for any other call.
function readOptions([first, ...rest]) {
  const options = typeof first === 'object' ? { ...first } : {
    port: first,
    host: rest.find((value) => typeof value === 'string'),
    backlog: rest.find((value) => typeof value === 'number'),
  };
  options.port = Number(options.port);
  return options.port > 0 ? options : null;
}

function interceptListen(handle) {
  net.Server.prototype.listen = function (...args) {
    const options = readOptions(args);
    if (options === null) return listen.apply(this, args);
    const callback = args.find((value) => typeof value === 'function');
    if (callback) this.once('listening', callback);
    handle(this, options);
    return this;
  };
}

// sharePort listens beside the app's other workers. If the port cannot be shared, the server gets a private one, because a second port
// must not take the main one down.
function sharePort(server, options) {
  const { emit } = server;
  server.emit = function (event, ...args) {
    if (event === 'listening' || event === 'error') server.emit = emit;
    if (event !== 'error' || args[0]?.code !== 'EADDRINUSE') return emit.call(this, event, ...args);
    listen.call(server, { port: 0, host: '127.0.0.1', exclusive: true });
    return true;
  };
  listen.call(server, { ...options, reusePort: true, exclusive: true });
}

// report calls back when meshnode has closed the socket, or cannot be reached.
function report(unsupported, done) {
  const socket = net.connect(process.env.MESHNODE_IPC);
  let answer = '';
  socket.on('data', (data) => { answer += data; }).on('error', ignore).once('close', () => done(answer.includes('"share"')));
  socket.write(JSON.stringify({ ...ours, act: 'unsupported', unsupported }) + '\n');
}

// reportListen tells meshnode of each listen call, and waits. For the app's main port no answer comes: the worker is started again.
function reportListen(missing) {
  const lacks = `Node.js ${process.versions.node} lacks ${missing.join(' and ')}`;
  interceptListen((server, options) => lookup(options.host || '::', (error, address) => {
    if (error) {
      server.emit('error', error);
      return;
    }
    const call = { lacks, address, port: options.port, portVariable: Number(process.env.PORT) | 0, canSend: Boolean(process.send) };
    report(call, (share) => (share ? sharePort(server, options) : listen.call(server, options)));
  }));
}

// movePort has the app's main server listen on the worker's own port, even if the app ignores PORT.
function movePort({ port: from, otherHost, canSend }, to) {
  if (canSend && !process.send) process.send = () => true; // an app from PM2 says 'ready' without a check
  interceptListen((server, options) => {
    if (options.port === from || options.port === to) listen.call(server, { ...options, port: to, host: '127.0.0.1', ipv6Only: false });
    else sharePort(server, { ...options, host: otherHost || options.host });
  });
}

module.exports = { reportListen, movePort };
