'use strict';
// What meshnode says to every process alike, over whichever channel.
const { accepts } = require('./accepts.cjs');
const { drain, part, came, cut, end } = require('./leave.cjs');
const counter = require('./count.cjs');
const facts = require('./facts.cjs');
const { actAsTCP } = require('./pair.cjs');
const paths = require('./paths.cjs');
const { share } = require('./requests.cjs');
const { ours } = require('./words.cjs');

// hear takes what concerns every process alike, and reports whether that was all.
function hear(message, handle, send, reporter) {
  if (message.cmd === ours.cmd) {
    if (message.act === 'drain' || message.act === 'shut') reporter.draining = true;
    if (!message.rest) reporter.wake();
    const pong = { ...ours, act: 'pong', n: message.n, ends: true, version: 5 };
    if (message.look) pong.facts = facts.collect();
    if (message.rest) reporter.rest(pong);
    else if (message.act === 'ping') send(pong);
    else if (message.act === 'drain') drain();
    else if (message.act === 'part') part();
    else if (message.act === 'closePaths') paths.close();
    else if (message.act === 'cut') cut();
    else if (message.act === 'end') end();
    else if (message.act === 'adopt') accepts.adopt();
    return true;
  }
  if (handle && message.act === 'newconn' && message.remote) {
    const { address, port, family } = message.remote;
    came(handle);
    if (!handle.getsockname) actAsTCP(handle, message.key);
    handle.getpeername = (out) => {
      out.address = address;
      out.port = port;
      out.family = family;
      return 0;
    };
  }
  if (handle && message.act === 'newconn' && message.check) counter.checks.add(handle);
  if (handle && message.act === 'newconn' && message.asks) {
    share(handle);
    counter.end();
  } else if (handle && message.act === 'newconn' && !message.check) counter.begin();
  return false;
}

module.exports = { hear };
