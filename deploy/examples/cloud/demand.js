'use strict';
// Decides how many servers the scaling job should have. It has no clock and does no input or output; times are in seconds.

const SUSTAIN = 12; // for which more servers must be wanted; the figure itself is a mean of 15 s
const GAP = 30; // without a figure, after which the earlier ones say nothing about the present

class Demand {
  #figures = [];
  #since = Infinity;

  constructor({ min, max, calm }) {
    Object.assign(this, { min, max, calm });
  }

  // observe takes the capacity of `meshnode status`, and how many of its servers are the job's. It returns the least and the
  // greatest number that the job should have.
  observe(now, capacity, own) {
    if (!(now - this.#figures.at(-1)?.at <= GAP)) [this.#figures, this.#since] = [[], now];
    const { servers = 0, servers_wanted: wanted = 0, servers_spare: spare = 0 } = capacity ?? {};
    this.#figures.push({ at: now, wanted: wanted - (servers - own), kept: spare > 0 ? own - spare : Infinity });
    while (now - this.#figures[0].at > Math.max(this.calm, SUSTAIN)) this.#figures.shift();
    const last = (seconds) => this.#figures.filter(({ at }) => now - at <= seconds);
    const least = now - this.#since >= SUSTAIN ? Math.min(...last(SUSTAIN).map((f) => f.wanted)) : 0;
    const most = now - this.#since >= this.calm ? Math.max(least, ...last(this.calm).map((f) => f.kept)) : Infinity;
    const clamp = (count) => Math.min(Math.max(count, this.min), this.max);
    return { least: clamp(least), most: clamp(most) };
  }
}

module.exports = { Demand };
