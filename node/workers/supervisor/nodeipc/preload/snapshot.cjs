'use strict';
// A heap snapshot blocks the event loop, so no message can announce it. Meanwhile the process holds this file open, which meshnode sees from
// outside. Snapshots that Node.js takes by itself, as for --heapsnapshot-signal, show by the name of their own file.
const { openSync, closeSync } = require('fs');

function openMarker() {
  try {
    return openSync(__filename, 'r');
  } catch {
    return undefined; // the snapshot matters more
  }
}

function closeMarker(marker) {
  if (marker !== undefined) closeSync(marker);
}

function markCall(owner, name) {
  const original = owner[name];
  owner[name] = function (...args) {
    const marker = openMarker();
    try {
      return original.apply(this, args);
    } finally {
      closeMarker(marker);
    }
  };
}

// Node.js 26 takes the snapshot after post has returned, so the marker stays until the answer.
function markPost(session) {
  const methods = ['HeapProfiler.takeHeapSnapshot', 'HeapProfiler.stopTrackingHeapObjects'];
  const original = session.post;
  session.post = function (method, ...args) {
    if (!methods.includes(method)) return original.call(this, method, ...args);
    const callback = args.find((arg) => typeof arg === 'function');
    const params = args[0] === callback ? undefined : args[0];
    let marker = openMarker();
    const end = () => {
      closeMarker(marker);
      marker = undefined;
    };
    try {
      return original.call(this, method, params, (...answer) => {
        end();
        callback?.(...answer);
      });
    } catch (error) {
      end();
      throw error;
    }
  };
}

const v8 = require('v8');
markCall(v8, 'writeHeapSnapshot');
markCall(v8, 'getHeapSnapshot');
if (process.features.inspector) {
  try {
    markPost(require('inspector').Session.prototype);
  } catch {
    // the inspector is not available in this thread
  }
}
