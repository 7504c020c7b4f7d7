'use strict';
// What Next.js has rendered or fetched since its build. The workers of a server share the files, and keep the last used in memory.
// Next.js's own handler writes several files for an entry, in place, so another worker could read half of one.
const { createHash, randomBytes } = require('crypto');
const fs = require('fs');
const path = require('path');
const v8 = require('v8');
const { LRU } = require('./lru.cjs');
const { ignore } = require('./words.cjs');

class Entries {
  // owner tells apps apart that run in one folder.
  constructor({ serverDistDir, flushToDisk, maxMemoryCacheSize }, owner) {
    this.folder = flushToDisk ? path.join(serverDistDir, 'meshnode-cache') : null;
    this.memory = new LRU(maxMemoryCacheSize || 0);
    // A folder may be built anew under a running worker, and with the same ID.
    this.salt = owner + fs.statSync(path.join(serverDistDir, '..', 'BUILD_ID'), { throwIfNoEntry: false })?.mtimeMs;
  }

  // locate returns the file of a key, and a stamp that differs between its versions. The stamp is empty without such a file.
  locate(key) {
    if (!this.folder) return { stamp: '' };
    const file = path.join(this.folder, createHash('sha256').update(this.salt).update(key).digest('hex'));
    try {
      const stat = fs.statSync(file, { throwIfNoEntry: false });
      return { file, stamp: stat ? `${stat.ino} ${stat.mtimeMs}` : '' };
    } catch {
      return { file, stamp: '' };
    }
  }

  async get(key) {
    const { file, stamp } = this.locate(key);
    const kept = this.memory.get(key);
    if (kept?.stamp === stamp || !stamp) return kept?.entry;
    try {
      const bytes = await fs.promises.readFile(file);
      const entry = v8.deserialize(bytes);
      this.memory.set(key, { entry, stamp }, bytes.length);
      return entry;
    } catch {
      return undefined; // cut by a power loss
    }
  }

  // remember keeps an entry for this worker, until another one writes the file. It returns the file and its bytes.
  remember(key, entry) {
    const { file, stamp } = this.locate(key);
    const bytes = v8.serialize(entry);
    this.memory.set(key, { entry, stamp }, bytes.length);
    return { file, bytes };
  }

  async set(key, entry) {
    const { file, bytes } = this.remember(key, entry);
    if (!file) return;
    const partial = `${file}.${randomBytes(8).toString('hex')}`;
    try {
      await fs.promises.mkdir(this.folder, { recursive: true });
      await fs.promises.writeFile(partial, bytes);
      await fs.promises.rename(partial, file);
    } catch (error) {
      await fs.promises.unlink(partial).catch(ignore);
      throw error; // Next.js logs it, and responds all the same
    }
  }
}

module.exports = { Entries };
