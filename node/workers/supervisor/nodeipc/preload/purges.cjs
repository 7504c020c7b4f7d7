'use strict';
// The tags that any worker of this app has purged, on any server. The node appends them to a file, which a worker reads before it trusts a
// cache. So a worker that was stalled, or has just started, has missed nothing. node/traffic/dataplane/purges/DESIGN.md has the format.
const { createHash } = require('crypto');
const fs = require('fs');
const http = require('http');
const path = require('path');
const { performance } = require('perf_hooks');

const { setTimeout, clearTimeout } = globalThis; // an app's tests may put other clocks in their place
const { MESHNODE_APP: app, MESHNODE_PURGES: file } = process.env;
const everything = 'meshnode:everything';
const maxNames = 10000; // remembered hashes of tags
const maxUnsent = 100000; // beyond it, everything is purged
const maxBatch = 1000;
const maxWaitMs = 1500; // the node itself waits a second for other servers
const retryMs = 200;
const longestGrace = 365 * 24 * 3600; // seconds

const names = new Map();
let known = new Map(); // by name: { version, at, grace, learnedAt }
const unsent = new Map(); // by name: { grace }, until the file has it
let reader = null; // { fd, offset }
let version = 0;
let sending = Promise.resolve();

// now is the clock by which Next.js dates its entries.
const now = () => performance.timeOrigin + performance.now();

// nameOf returns the two names of a tag: for a purge that ends its entries, and for one that lets them be served stale.
function nameOf(tag) {
  if (names.has(tag)) return names.get(tag);
  if (names.size >= maxNames) names.clear();
  const hash = createHash('sha256').update(tag).digest().readBigUInt64BE(0);
  const name = { expired: (hash & ~1n).toString(16), stale: (hash | 1n).toString(16) };
  names.set(tag, name);
  return name;
}

function readNewLines(size, into) {
  const buffer = Buffer.alloc(size - reader.offset);
  fs.readSync(reader.fd, buffer, 0, buffer.length, reader.offset);
  const end = buffer.lastIndexOf('\n') + 1;
  reader.offset += end;
  for (const line of buffer.toString('latin1', 0, end).split('\n')) {
    const [name, ...numbers] = line.split(' ');
    const [lineVersion, at, grace] = numbers.map(Number);
    if (!(grace >= 0)) continue;
    const before = known.get(name);
    into.set(name, before?.version === lineVersion ? before : { version: lineVersion, at: at / 1000, grace, learnedAt: now() });
    version = Math.max(version, lineVersion);
  }
}

function readChanges() {
  const stat = reader && fs.fstatSync(reader.fd);
  if (stat?.nlink > 0) {
    if (stat.size > reader.offset) readNewLines(stat.size, known);
    return;
  }
  if (!fs.existsSync(file)) return;
  const fd = fs.openSync(file, 'r'); // the node has written its first line, or has compacted the file
  if (reader) fs.closeSync(reader.fd);
  reader = { fd, offset: 0 };
  const all = new Map();
  readNewLines(fs.fstatSync(fd).size, all);
  known = all;
}

// refresh returns the version of the newest purge. What is computed from now on is newer than all purges up to it.
function refresh() {
  try {
    readChanges();
  } catch {
    // Out of descriptors. The version stays, so what is computed meanwhile ends with the next successful read.
  }
  return version;
}

// judge says whether an entry is 'expired', 'stale' or 'fresh'. isNewer compares a purge with the entry.
function judge(tags, isNewer) {
  if (known.size + unsent.size === 0) return 'fresh';
  let verdict = 'fresh';
  for (const tag of [everything, ...tags]) {
    const { expired, stale } = nameOf(tag);
    if (unsent.has(expired)) return 'expired';
    if (known.has(expired) && isNewer(known.get(expired))) return 'expired';
    if (unsent.has(stale)) verdict = 'stale';
    const purge = known.get(stale);
    if (!purge || !isNewer(purge)) continue;
    if (Date.now() > purge.at + purge.grace * 1000) return 'expired';
    verdict = 'stale';
  }
  return verdict;
}

// findExpiry and findStaleness return a tag's last purge of that kind, if it has one.
const findExpiry = (tag) => known.get(nameOf(tag).expired);
const findStaleness = (tag) => unsent.get(nameOf(tag).stale) || known.get(nameOf(tag).stale);

// renewalTag is purged when a stale entry has been replaced. A single server stops serving the stale one then, and so must all.
const renewalTag = (key) => `meshnode:renewed:${key}`;

function post(batch) {
  const body = JSON.stringify(batch.map(([tag, { grace }]) => ({ tag, grace })));
  const socketPath = path.join(path.dirname(file), 'socket');
  const query = new URLSearchParams({ app, token: path.basename(file) });
  return new Promise((resolve) => {
    const request = http.request({ socketPath, method: 'POST', path: `/?${query}`, agent: false });
    request.on('response', (response) => resolve(response.resume().statusCode === 204));
    request.on('error', () => resolve(false));
    request.end(body);
  });
}

// flush goes on until the node has taken all that is unsent now. The node may be restarting.
async function flush() {
  const left = [...unsent];
  while (left.length > 0) {
    const batch = left.slice(0, maxBatch);
    if (!(await post(batch))) {
      await new Promise((resolve) => setTimeout(resolve, retryMs).unref());
      continue;
    }
    left.splice(0, maxBatch);
    refresh();
    for (const [name, purge] of batch) {
      if (unsent.get(name) === purge) unsent.delete(name);
    }
  }
}

// publish purges tags in this process at once. It resolves when all servers have the purge, or after a limited wait, and never fails.
// With durations, as Next.js passes them, the tags' entries may still be served stale for durations.expire seconds.
function publish(tagOrTags, durations) {
  const tags = [tagOrTags].flat();
  const grace = durations ? Math.ceil(Math.min(durations.expire ?? longestGrace, longestGrace)) : 0;
  if (unsent.size >= maxUnsent) unsent.set(nameOf(everything).expired, { grace: 0 });
  else if (grace > 0) tags.forEach((tag) => unsent.set(nameOf(tag).stale, { grace }));
  else tags.forEach((tag) => unsent.set(nameOf(tag).expired, { grace: 0 }));
  sending = sending.then(flush);
  const sent = sending;
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, maxWaitMs);
    sent.then(() => {
      clearTimeout(timer);
      resolve();
    });
  });
}

module.exports = { file, now, nameOf, renewalTag, refresh, judge, findExpiry, findStaleness, publish };
