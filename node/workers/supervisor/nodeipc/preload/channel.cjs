'use strict';
// The process that inherited Node's own channel reports over it how busy it is, and is told there to accept nothing by itself any more.
const { Reporter, accepts } = require('./accepts.cjs');
const { hear } = require('./hear.cjs');
const { ours, ignore } = require('./words.cjs');

const { _send: write } = process; // which goes on after process.disconnect, as send does not
const send = (message, done = ignore) => {
  if (process.channel) write.call(process, message, undefined, { swallowErrors: false }, done);
};
const reporter = new Reporter(send);
accepts.told = () => reporter.tell();
// The report leaves before the app gets the connection, which may block it. Node has not counted that connection yet.
accepts.woken = () => {
  if (!reporter.wake()) return;
  const now = accepts.figures();
  reporter.tell({ ...now, open: now.open + 1 });
};

// listen gives take what meshnode says and does not concern every process alike.
function listen(take) {
  process.prependListener('internalMessage', (message, handle) => {
    if (message.cmd === ours.cmd && message.act === 'own') take(message, handle);
    else if (!hear(message, handle, send, reporter)) take(message, handle);
    else if (message.act === 'drain' || message.act === 'shut') {
      accepts.stopAll();
      reporter.tell();
    }
  });
  send({ ...ours, act: 'hello', version: 5 });
}

module.exports = { send, reporter, listen };
