'use strict';
// The handler for pages, fetch and unstable_cache: what next.config calls cacheHandler. Next.js makes one for each request.
//
// An entry has `seen`: the version of the newest purge that was known before it was computed. No clocks are compared, except for the
// pages of the build.
const path = require('path');
const { Entries } = require('./nextentries.cjs');
const { openBuild } = require('./nextbuild.cjs');
const { setMemoryLimit } = require('./nextfunctions.cjs');
const { askOwnServer, holdResponse, noteBuild, notePage } = require('./nextresponses.cjs');
const purges = require('./purges.cjs');

// A build reads its data some time before it writes a page, and on another machine.
const buildMarginMs = 10 * 60 * 1000;
const ownRenewal = 'x-meshnode-renewal'; // in an on-demand request that concerns no other worker

const folders = new Map(); // by the folder of a build; a custom server may run several apps
const renewing = new Set(); // keys
const toldStale = new WeakSet(); // purges that Next.js has been told of

function openFolder(context) {
  const output = path.resolve(context.serverDistDir, '..');
  if (!folders.has(output)) {
    setMemoryLimit(context.maxMemoryCacheSize);
    folders.set(output, { build: openBuild(output), entries: new Entries(context, purges.file) });
  }
  return folders.get(output);
}

// pathOf returns the path of a page's key. Newer keys have a prefix up to "/$".
function pathOf(key) {
  const page = key.slice(key.startsWith('/route-cache/') ? key.indexOf('/$/') + 2 : 0);
  return page === '/index' ? '/' : page;
}

// pathTag is what revalidatePath purges. Pages of the Pages Router have no tags of their own.
const pathTag = (key) => `_N_T_${pathOf(key)}`;

function listTags(key, value, context) {
  if (value?.kind === 'FETCH') return [...(context.tags || []), ...(context.softTags || [])];
  const own = value?.headers?.['x-next-cache-tags'];
  return [pathTag(key), ...(typeof own === 'string' ? own.split(',') : [])];
}

const isFromBuild = (entry) => entry.seen === undefined;

function isNewerThan(entry) {
  if (isFromBuild(entry)) return (purge) => purge.at > entry.lastModified - buildMarginMs;
  return (purge) => purge.version > entry.seen;
}

function judgeEntry(key, entry, context) {
  const verdict = purges.judge(listTags(key, entry.value, context), isNewerThan(entry));
  const isOutdated = verdict === 'stale' || isFromBuild(entry);
  return isOutdated && purges.judge([purges.renewalTag(key)], isNewerThan(entry)) === 'expired' ? 'expired' : verdict;
}

function describePage(key, entry) {
  return { path: pathOf(key), tags: listTags(key, entry.value), lastModified: entry.lastModified, judge: () => judgeEntry(key, entry) };
}

// toPlainData gives the props of getStaticProps the form in which browsers get them. They may hold objects of any class.
function toPlainData(value) {
  return value?.pageData ? { ...value, pageData: JSON.parse(JSON.stringify(value.pageData)) } : value;
}

class Handler {
  constructor(context, FileSystemCache) {
    this.folder = openFolder(context);
    this.headers = context._requestHeaders || {};
    this.own = new FileSystemCache({ ...context, flushToDisk: false, maxMemoryCacheSize: 0 }); // reads the pages of the build
    this.seen = undefined;
    this.served = new Map(); // by key: { value, isOutdated }
    noteBuild(this.folder.build);
  }

  begin() {
    const version = purges.refresh();
    if (this.seen === undefined) this.seen = version;
  }

  async read(key, context) {
    const stored = await this.folder.entries.get(key);
    if (stored || context.kind === 'FETCH') return stored;
    const built = await this.own.get(key, context);
    if (built) this.folder.entries.remember(key, built);
    return built;
  }

  async get(key, context = {}) {
    const isPage = context.kind !== 'FETCH';
    const isOnDemand = isPage && this.folder.build.isOnDemand(this.headers);
    if (isOnDemand && !this.headers[ownRenewal]) await purges.publish(pathTag(key)); // res.revalidate; its own rendering follows
    this.begin();
    let entry = await this.read(key, context);
    if (!entry) return null;
    if (isOnDemand || renewing.has(key)) { // Next.js only wants to know that the page exists
      this.served.set(key, { value: entry.value, isOutdated: false });
      return entry;
    }
    let verdict = judgeEntry(key, entry, context);
    if (verdict === 'expired') {
      if (!this.needsRenewal(key, context)) return null;
      entry = (await this.renew(key, context)) || entry;
      verdict = judgeEntry(key, entry, context);
    }
    if (verdict === 'stale') await this.tellStale(listTags(key, entry.value, context));
    const isOutdated = verdict === 'stale' || isFromBuild(entry);
    if (isPage || isOutdated) this.served.set(key, { value: entry.value, isOutdated });
    if (isPage && !context.isFallback) notePage(this.headers, describePage(key, entry));
    return verdict === 'expired' ? { ...entry, lastModified: -1 } : entry; // which has Next.js renew it as soon as it can
  }

  // needsRenewal selects the pages that must not be missing. Before 16.5, Next.js takes that for a 404 in a route without fallback. The
  // Pages Router may send its skeleton, and has no page to fall back on if the rendering fails.
  needsRenewal(key, { kind, isFallback }) {
    if (kind === 'FETCH' || isFallback) return false;
    return kind === 'PAGES' || this.folder.build.isClosed(pathOf(key));
  }

  // renew renders a page as res.revalidate does, and returns the entry that it has afterwards.
  async renew(key, context) {
    const { build } = this.folder;
    const headers = { host: this.headers.host || 'localhost', 'x-prerender-revalidate': build.readSecret(), [ownRenewal]: '1' };
    const url = build.toURL(pathOf(key));
    renewing.add(key);
    try {
      const status = await askOwnServer(url, headers);
      if (status === 308) await askOwnServer(`${url}/`, headers); // for trailingSlash
    } finally {
      renewing.delete(key);
    }
    return this.read(key, context);
  }

  // tellStale has Next.js serve entries while it renews them, which it does only for tags that its own handler has marked.
  async tellStale(tags) {
    for (const tag of tags) {
      const purge = purges.findStaleness(tag);
      if (!purge || toldStale.has(purge)) continue;
      toldStale.add(purge);
      await this.own.revalidateTag([tag], {});
    }
  }

  async set(key, value, context = {}) {
    this.begin();
    const served = this.served.get(key);
    const entry = { value: toPlainData(value), lastModified: Math.floor(purges.now()), cacheControl: context.cacheControl, seen: this.seen };
    this.served.delete(key);
    if (served && served.value === value) { // the rendering has failed, and Next.js keeps the page for some seconds more
      this.folder.entries.remember(key, entry);
      return;
    }
    const isPage = value?.kind !== 'FETCH';
    if (isPage && !context.isFallback) notePage(this.headers, describePage(key, entry));
    if (served?.isOutdated) purges.publish([purges.renewalTag(key)]);
    await this.folder.entries.set(key, entry);
  }

  revalidateTag(tags, durations) {
    const shared = purges.publish(tags, durations);
    holdResponse(this.headers, shared);
    return shared;
  }

  resetRequestCache() {}
}

// Middleware has no folder, and Next.js caches nothing for it.
const noCache = { get: async () => null, set: async () => {}, revalidateTag: purges.publish, resetRequestCache() {} };

function makeHandler(FileSystemCache) {
  return function CacheHandler(context) {
    if (!context.serverDistDir) return noCache;
    return context.dev ? new FileSystemCache(context) : new Handler(context, FileSystemCache);
  };
}

module.exports = { makeHandler };
