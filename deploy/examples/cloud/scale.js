'use strict';
// Creates and removes temporary servers as the load rises and falls. DESIGN.md has the rules.
const { spawn } = require('node:child_process');
const fs = require('node:fs');
const { tmpdir } = require('node:os');
const { Permanent, cluster, main, need, output, run, sleep } = require('./common.js');
const { Demand } = require('./demand.js');

// In seconds.
const POLL = 3;
const LOST = 60; // after which a server that has vanished from the cluster is removed
const RETRY = 30; // after a command has failed
const COMMAND_LIMIT = 600;

const now = () => performance.now() / 1000;
const isUp = (member) => ['alive', 'suspect'].includes(member?.status);

function readNumber(name, fallback, least, most) {
  const text = fallback === undefined ? need(name) : process.env[name] || String(fallback);
  if (!/^\d+$/.test(text) || text < least || text > most) throw new Permanent(`${name} is "${text}"; give a number from ${least} to ${most}`);
  return Number(text);
}

// runCommand runs CREATE or REMOVE. Its output goes to the job's log.
function runCommand(variable, name, more) {
  return new Promise((resolve, reject) => {
    const options = { env: { ...process.env, NAME: name, ...more }, stdio: ['ignore', 'inherit', 'inherit'] };
    spawn('sh', ['-c', need(variable)], { ...options, timeout: COMMAND_LIMIT * 1000, killSignal: 'SIGKILL' })
      .on('error', reject)
      .on('exit', (code, signal) => (code === 0 ? resolve() : reject(new Error(`${variable} has ended with ${signal ?? `exit code ${code}`}`))));
  });
}

// createServer puts the cluster key into a file only while CREATE runs, and outside the release.
async function createServer(name) {
  if (!process.env.CLUSTER_KEY) return runCommand('CREATE', name);
  const folder = fs.mkdtempSync(`${tmpdir()}/scale-`);
  try {
    fs.writeFileSync(`${folder}/user-data`, fs.readFileSync('cloud-init.yaml', 'utf8').replaceAll('mk1-...', process.env.CLUSTER_KEY.trim()));
    return await runCommand('CREATE', name, { USER_DATA: `${folder}/user-data` });
  } finally {
    fs.rmSync(folder, { recursive: true });
  }
}

// Slot is one of the job's server names, and what may exist under it.
class Slot {
  member; // as the last status has it
  task; // 'create' or 'remove', while its command runs
  state = 'unknown'; // or 'booting', 'joined', 'removed'
  retryAt = 0;

  constructor(name, bootTime) {
    // An earlier job may have created this server a moment ago.
    Object.assign(this, { name, bootTime, removeAt: now() + bootTime });
  }

  get isActive() { return isUp(this.member) && !this.member.drained && this.task !== 'remove' && this.state === 'joined'; }
  get isIdle() { return !this.task && now() >= this.retryAt; }
  get isFree() { return !this.task && ['unknown', 'removed'].includes(this.state) && !isUp(this.member) && !this.member?.drained; }

  follow(member) {
    this.member = member;
    const justRemoved = this.state === 'removed' && !this.isIdle; // the cluster notices a death some seconds late
    if (isUp(member) && !member.temporary) throw new Permanent(`${this.name} is no temporary server; CREATE must start it with -temporary`);
    if (isUp(member) && !justRemoved) [this.state, this.removeAt] = ['joined', now() + LOST];
    else if (member && this.state === 'unknown') [this.state, this.removeAt] = ['joined', now() + LOST];
    if (!this.isIdle) return;
    if (isUp(member) && member.drained) this.remove('it is drained');
    else if (now() >= this.removeAt) this.remove(this.state === 'unknown' ? 'in case it exists' : 'it is not in the cluster');
  }

  create(why) {
    this.state = 'booting';
    this.#start('create', `creating ${this.name}: ${why}`, async () => {
      try {
        await createServer(this.name);
        this.removeAt = now() + this.bootTime;
      } catch (err) { // the server may exist all the same
        this.removeAt = Math.min(this.removeAt, now() + this.bootTime);
        if (this.state === 'booting') this.state = 'unknown';
        throw err;
      }
    });
  }

  remove(why) {
    this.#start('remove', `removing ${this.name}: ${why}`, async () => {
      if (isUp(this.member)) await output('meshnode', ['drain', '-yes', this.name], COMMAND_LIMIT);
      await runCommand('REMOVE', this.name);
      [this.state, this.removeAt, this.retryAt] = ['removed', Infinity, now() + 3 * POLL];
    });
  }

  // No task is waited for: a drain or a slow provider must not hold up growth.
  #start(task, message, work) {
    console.log(message);
    this.task = task;
    work().catch((err) => {
      console.error(`cannot ${task} ${this.name}: ${err.message}; next try in ${RETRY} s at the earliest`);
      this.retryAt = now() + RETRY;
    }).finally(() => (this.task = undefined));
  }
}

// followStatus gives each slot its member. It adds slots for servers beyond MAX, which has been lowered then.
function followStatus(slots, status, max, bootTime) {
  const prefix = `${need('MESHNODE_APP').toLowerCase().replace(/[^a-z0-9]+/g, '-').slice(0, 40)}-${status.cluster.slice(0, 6)}-`;
  const members = new Map(status.members.filter((m) => m.node.startsWith(prefix) && /^[1-9]\d{0,2}$/.test(m.node.slice(prefix.length)))
    .map((m) => [m.node, m]));
  const count = Math.max(max, ...[...members.keys()].map((name) => Number(name.slice(prefix.length))));
  while (slots.length < count) slots.push(new Slot(prefix + (slots.length + 1), bootTime));
  for (const slot of slots) slot.follow(members.get(slot.name));
}

function resize(slots, status, demand) {
  const active = slots.filter((slot) => slot.isActive);
  const { least, most } = demand.observe(now(), status.capacity, active.length);
  const coming = active.length + slots.filter((slot) => slot.state === 'booting').length;
  const why = status.capacity ? `${status.capacity.cores_used} of ${status.capacity.cores} cores are in use` : 'no server takes workers';
  // The lowest names come first, so that a job that starts again picks those that its predecessor is booting.
  const free = slots.slice(0, demand.max).filter((slot) => slot.isFree).slice(0, Math.max(0, least - coming));
  for (const slot of free) if (slot.isIdle) slot.create(coming < demand.min ? `MIN is ${demand.min}` : why);
  const deploys = status.deployments?.length > 0 || status.apps.some((app) => app.rollout);
  const draining = slots.some((slot) => slot.task === 'remove' && isUp(slot.member));
  if (active.length > most && !deploys && !draining && active.at(-1).isIdle) active.at(-1).remove(why);
}

main(async () => {
  const max = readNumber('MAX', undefined, 0, 100);
  const demand = new Demand({ max, min: readNumber('MIN', 0, 0, max), calm: readNumber('CALM', 600, 1, 86400) });
  const bootTime = readNumber('BOOT', 600, 1, 86400);
  for (const command of ['CREATE', 'REMOVE']) {
    if (!need(command).includes('NAME')) console.error(`${command} does not mention $NAME, which has the server's name`);
  }
  const [{ app }] = await run('meshnode', ['describe', '-json', need('MESHNODE_APP')], 30);
  if (app.placement?.total !== 1) throw new Permanent('only one such job may run; deploy it with -total 1');
  const slots = [];
  for (let reported; ; await sleep(POLL * 1000)) {
    try {
      const status = await cluster();
      followStatus(slots, status, max, bootTime);
      resize(slots, status, demand);
      reported = undefined;
    } catch (err) {
      if (err instanceof Permanent) throw err;
      if (err.message !== reported) console.error(err.message);
      reported = err.message;
    }
  }
});
