'use strict';
// Runs in place of all other parts on a Node.js that lacks a private name, so it uses only public ones.
const net = require('net');
const { ours } = require('./words.cjs');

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
    const callbacks = args.filter((value) => typeof value === 'function');
    handle(options, (changed) => listen.call(this, changed, ...callbacks));
    return this;
  };
}

// reportListen tells meshnode what is missing. A worker of Node's cluster module is served by that module. Any other process does not bind
// its port, because meshnode starts it again in mode port.
function reportListen(missing, isClusterWorker) {
  const lacks = `Node.js ${process.versions.node} lacks ${missing.join(' and ')}`;
  interceptListen((options, proceed) => {
    const isServed = isClusterWorker && !options.exclusive;
    const unsupported = { lacks, host: options.host, port: options.port, isServed };
    const socket = net.connect(process.env.MESHNODE_IPC);
    socket.write(JSON.stringify({ ...ours, act: 'unsupported', unsupported }) + '\n');
    socket.on('error', () => {});
    if (!isServed) {
      socket.resume().once('close', () => proceed(options));
      return;
    }
    socket.resume().end();
    proceed(options);
  });
}

// movePort has the app's main server listen on the worker's own port, even if the app ignores PORT. The workers share any other port.
function movePort(from, to) {
  interceptListen((options, proceed) => {
    if (options.port === from || options.port === to) proceed({ ...options, port: to, host: '127.0.0.1', ipv6Only: false });
    else proceed({ ...options, reusePort: true });
  });
}

module.exports = { reportListen, movePort };
