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

function mark(owner, name, takesSnapshot = () => true) {
  const original = owner[name];
  owner[name] = function (...args) {
    const marker = takesSnapshot(args[0]) ? openMarker() : undefined;
    try {
      return original.apply(this, args);
    } finally {
      if (marker !== undefined) closeSync(marker);
    }
  };
}

const v8 = require('v8');
mark(v8, 'writeHeapSnapshot');
mark(v8, 'getHeapSnapshot');
if (process.features.inspector) {
  const methods = ['HeapProfiler.takeHeapSnapshot', 'HeapProfiler.stopTrackingHeapObjects'];
  try {
    mark(require('inspector').Session.prototype, 'post', (method) => methods.includes(method));
  } catch {
    // the inspector is not available in this thread
  }
}
