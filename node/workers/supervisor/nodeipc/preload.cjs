'use strict';
// Loaded into every Node process and thread of a worker (switch off: -no-preload). Each part fails towards plain Node:
//  - the started process has Node's own channel: it reports how busy it is, and gets its connections there (worker.cjs, program.cjs);
//  - any other that listens asks for its connections over a socket of its own (link.cjs);
//  - all of them answer "ping", have their clients leave when they are told so, and see the addresses of clients that came by another
//    server (hear.cjs, leave.cjs), and show when they take a heap snapshot (snapshot.cjs);
//  - Next.js gets cache handlers that all workers of the app agree with (next.cjs).
// On a Node.js that lacks one of the private names which these need, only next.cjs and fallback.cjs run.

// Other runtimes obey NODE_OPTIONS too, and claim the name and version of Node.js. They may end at a mere look at a variable, so nothing
// is touched without proof: only Node.js has loaded its own internals by now.
const isNode = () => typeof process === 'object' && process.moduleLoadList?.length > 0;

function loadParts() {
  const { MESHNODE_WORKER, MESHNODE_CHANNEL, MESHNODE_IPC, MESHNODE_PORT_MOVE, MESHNODE_PURGES, PORT } = process.env;
  delete process.env.MESHNODE_CHANNEL; // who is started by this process has no such channel
  if (!MESHNODE_WORKER) return;

  if (MESHNODE_PURGES) require('./preload/next.cjs').register();
  if (MESHNODE_PORT_MOVE) {
    require('./preload/fallback.cjs').movePort(JSON.parse(MESHNODE_PORT_MOVE), Number(PORT));
    return;
  }
  const missing = require('./preload/private.cjs').listMissing();
  if (missing.length > 0) {
    if (MESHNODE_IPC) require('./preload/fallback.cjs').reportListen(missing);
    return;
  }
  require('./preload/snapshot.cjs');
  if (MESHNODE_CHANNEL === '1' && process.channel) require('./preload/worker.cjs');
  if (MESHNODE_IPC) require('./preload/link.cjs');
  if (MESHNODE_CHANNEL === 'program' && process.channel) require('./preload/program.cjs');
}

if (isNode()) loadParts();
