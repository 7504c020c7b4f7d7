'use strict';
// Sees whether the app's own code sets a repeating timer. It looks only until the first client, whose request might set one for itself.
const timers = require('timers');

const original = timers.setInterval;
let isSet = false;

// The caller of the proxy is the first line of the stack, below the error's name.
function isOwnCode(trap) {
  const holder = {};
  Error.captureStackTrace(holder, trap);
  const caller = String(holder.stack).split('\n')[1] ?? 'node:';
  return !/node_modules|node:|\.yarn\//.test(caller) && !caller.includes(__dirname);
}

const watched = new Proxy(original, {
  apply: function trap(target, self, args) {
    isSet ||= isWatching && isOwnCode(trap);
    return Reflect.apply(target, self, args);
  },
});

let isWatching = true;
for (const holder of [globalThis, timers]) {
  if (holder.setInterval === original) holder.setInterval = watched;
}

function stopWatching() {
  isWatching = false;
  for (const holder of [globalThis, timers]) {
    if (holder.setInterval === watched) holder.setInterval = original;
  }
}

module.exports = { hasTimer: () => isSet, stopWatching };
