'use strict';
// The handler for 'use cache': what next.config calls cacheHandlers.default. Like Next.js's own, it keeps its entries in this process.
const { LRU } = require('./lru.cjs');
const purges = require('./purges.cjs');

const memory = new LRU(50 * 1024 * 1024);
const pending = new Map(); // by key: the promise of an entry that is being stored

function setMemoryLimit(bytes) {
  if (bytes >= 0) memory.limit = bytes;
}

async function store(key, pendingEntry) {
  const { value, ...entry } = await pendingEntry;
  const chunks = [];
  for await (const chunk of value) chunks.push(chunk);
  const bytes = Buffer.concat(chunks);
  if (entry.expire !== 0) memory.set(key, { entry, bytes }, bytes.length + key.length);
}

function streamOf(bytes) {
  return new ReadableStream({
    start(controller) {
      controller.enqueue(bytes);
      controller.close();
    },
  });
}

const handler = {
  async get(key, softTags = []) {
    await pending.get(key);
    const kept = memory.get(key);
    if (!kept) return undefined;
    const { entry, bytes } = kept;
    if (purges.now() > entry.timestamp + entry.revalidate * 1000) return undefined;
    purges.refresh();
    const isNewer = (purge) => purge.learnedAt >= entry.timestamp;
    const verdict = purges.judge([...entry.tags, ...softTags], isNewer);
    if (verdict === 'expired') return undefined;
    if (verdict === 'fresh') return { ...entry, value: streamOf(bytes) };
    if (purges.judge([purges.renewalTag(key)], isNewer) === 'expired') return undefined;
    kept.isStale = true;
    return { ...entry, revalidate: -1, value: streamOf(bytes) };
  },

  async set(key, pendingEntry) {
    const replacesStale = memory.get(key)?.isStale;
    const stored = store(key, pendingEntry).then(() => true, () => false); // half an entry is dropped
    pending.set(key, stored);
    if ((await stored) && replacesStale) purges.publish([purges.renewalTag(key)]);
    if (pending.get(key) === stored) pending.delete(key);
  },

  async refreshTags() {
    purges.refresh();
  },

  // Next.js 15 passes each tag as an argument, and 16 a list.
  async getExpiration(...tags) {
    return Math.max(0, ...tags.flat().map((tag) => purges.findExpiry(tag)?.learnedAt || 0));
  },

  updateTags: (tags, durations) => purges.publish(tags, durations),
  expireTags: (...tags) => purges.publish(tags), // Next.js 15
  async receiveExpiredTags() {}, // Next.js 15 passes on what another process has expired, and has published already
};

module.exports = { handler, setMemoryLimit };
