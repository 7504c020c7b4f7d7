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
    const callbacks = args.filter((value) => typeof value === 'function');
    handle(options, (changed) => listen.call(this, changed, ...callbacks));
    return this;
  };
}

// report calls back when meshnode has closed the socket, or cannot be reached.
function report(unsupported, done) {
  const socket = net.connect(process.env.MESHNODE_IPC);
  socket.on('error', ignore).once('close', done).resume();
  socket.write(JSON.stringify({ ...ours, act: 'unsupported', unsupported }) + '\n');
}

// reportListen tells meshnode what is missing. A worker of Node's cluster module is served by that module. Any other process waits:
// meshnode either starts it again in mode port, or lets it share the port with the other workers.
function reportListen(missing, isClusterWorker) {
  const lacks = `Node.js ${process.versions.node} lacks ${missing.join(' and ')}`;
  interceptListen((options, proceed) => {
    if (isClusterWorker && !options.exclusive) {
      report({ lacks, isServed: true }, ignore);
      proceed(options);
      return;
    }
    lookup(options.host || '::', (error, address) => {
      if (error) proceed(options); // the app gets the error from its own listen call
      else report({ lacks, address, port: options.port }, () => proceed({ ...options, reusePort: true }));
    });
  });
}

// movePort has the app's main server listen on the worker's own port, even if the app ignores PORT. The workers share any other port,
// on otherHost if that is set.
function movePort(from, to, otherHost) {
  interceptListen((options, proceed) => {
    if (options.port === from || options.port === to) proceed({ ...options, port: to, host: '127.0.0.1', ipv6Only: false });
    else proceed({ ...options, host: otherHost || options.host, reusePort: true });
  });
}

module.exports = { reportListen, movePort };
