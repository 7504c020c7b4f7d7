'use strict';
// LRU holds values up to a total of their sizes, and drops those that were not used for longest.
class LRU {
  constructor(limit) {
    this.limit = limit;
    this.size = 0;
    this.items = new Map(); // in the order of use
  }

  get(key) {
    const item = this.items.get(key);
    if (!item) return undefined;
    this.items.delete(key);
    this.items.set(key, item);
    return item.value;
  }

  set(key, value, size) {
    this.delete(key);
    if (size > this.limit) return;
    this.items.set(key, { value, size });
    this.size += size;
    while (this.size > this.limit) this.delete(this.items.keys().next().value);
  }

  delete(key) {
    this.size -= this.items.get(key)?.size || 0;
    this.items.delete(key);
  }
}

module.exports = { LRU };
