'use strict';
// Gives Next.js 15 and 16 the cache handlers of a platform. It asks for them only where the project has none of its own. Unlike
// NEXT_CACHE_HANDLER_PATH, this also reaches standalone output, whose configuration is fixed by its build.
const Module = require('module');

let handlers = null;

// Next.js has loaded its own handler by the time it asks for ours. Another major version may ask other things of them.
function findOwnHandler() {
  const suffix = '/dist/server/lib/incremental-cache/file-system-cache.js';
  const load = Module.createRequire(process.execPath);
  const file = Object.keys(load.cache).find((name) => name.endsWith(suffix));
  if (!file) return undefined;
  const { version } = load(`${file.slice(0, -suffix.length)}/package.json`);
  return /^1[56]\./.test(version) ? load.cache[file].exports.default : undefined;
}

function loadHandlers() {
  if (process.env.NEXT_PHASE === 'phase-production-build') return {}; // a start script may build first
  if (handlers) return handlers;
  const FileSystemCache = findOwnHandler();
  handlers = {};
  if (FileSystemCache) {
    require('./nextresponses.cjs').follow();
    handlers.pages = require('./nextcache.cjs').makeHandler(FileSystemCache);
    handlers.functions = require('./nextfunctions.cjs').handler;
  }
  return handlers;
}

function register() {
  const value = {
    get FetchCache() { return loadHandlers().pages; },
    get DefaultCache() { return loadHandlers().functions; },
    get RemoteCache() { return loadHandlers().functions; },
  };
  Object.defineProperty(globalThis, Symbol.for('@next/cache-handlers'), { value, writable: true, configurable: true });
}

module.exports = { register };
