'use strict';
// Which servers can serve, and which job acts. DESIGN.md has the rules.
const { connect } = require('node:net');
const { Permanent, cluster, need, run, sleep } = require('./common.js');

// In milliseconds. PATIENCE must leave a job the time to restart and reach PROOF.
const SILENCE = 10_000; // without a connection to the provider, after which a job ends
const PROOF = SILENCE + 2000; // the age that only a job with such a connection reaches
const PATIENCE = PROOF + 8000; // for which a server's job may stay below that age
const GRACE = 4000; // for which a server may be away, as in an upgrade

// watchLink ends this process when the provider is out of reach. It only connects, which no rate limit counts.
async function watchLink(endpoint) {
  let url;
  let problem = 'no answer';
  const deadline = setTimeout(() => {
    console.error(`cannot reach ${url?.host ?? 'the provider'} for ${SILENCE / 1000} s: ${problem}; check this server's public link`);
    process.kill(process.pid, 'SIGALRM'); // process.exit would wait for name lookups that hang
  }, SILENCE);
  for (; ; await sleep(2000)) {
    try {
      url ??= new URL(process.env.API_URL || (await endpoint()));
    } catch (err) {
      problem = err.message;
      continue;
    }
    const port = url.port || (url.protocol === 'http:' ? 80 : 443);
    const socket = connect({ host: url.hostname.replace(/^\[|\]$/g, ''), port, timeout: SILENCE, autoSelectFamily: true });
    socket.on('timeout', () => socket.destroy());
    socket.on('error', (err) => (problem = err.code));
    socket.on('connect', () => {
      socket.destroy();
      deadline.refresh();
      problem = 'no answer';
    });
  }
}

const history = new Map(); // by server: since when it is seen down, without a job, and in doubt; else Infinity

// judge tells whether a server serves: true, false, or undefined while that is open.
function judge({ node, tags, status, no_visitors: isUnwanted }, jobs, proven) {
  const now = performance.now();
  const since = history.get(node) ?? { down: -Infinity, jobless: -Infinity, doubt: now };
  const up = (status === 'alive' || status === 'suspect') && !isUnwanted;
  const hasJob = jobs.some((job) => job.node === node);
  const sure = !hasJob || proven.some((job) => job.node === node);
  since.down = up ? Infinity : Math.min(since.down, now);
  since.jobless = hasJob ? Infinity : Math.min(since.jobless, now);
  since.doubt = sure || !proven.some(isThisJob) ? Infinity : Math.min(since.doubt, now); // the provider may be down for everybody
  history.set(node, since);
  const lost = now - since.down > GRACE || now - since.doubt > PATIENCE;
  const hadJob = now - since.jobless <= GRACE;
  const settled = up && sure && hasJob === hadJob;
  return { node, tags, hasJob: hadJob, serves: lost ? false : settled || undefined };
}

const isThisJob = (job) => job.node === need('MESHNODE_NODE') && `${job.app}/${job.worker}` === need('MESHNODE_WORKER');

// survey returns the servers, and whether this job is the one that acts. It fails without a majority.
async function survey() {
  const members = (await cluster()).members.filter((m) => !m.temporary); // they may vanish, so clients are never sent there
  const all = await run('meshnode', ['list', '-json', need('MESHNODE_APP')], 5);
  const jobs = all.filter((job) => members.some((m) => m.node === job.node));
  const proven = jobs.filter((job) => job.pid > 0 && (job.uptime_seconds * 1000 > PROOF || jobs.every(isThisJob)));
  const [first] = proven.sort((a, b) => (`${a.node}/${a.worker}` < `${b.node}/${b.worker}` ? -1 : 1));
  for (const node of history.keys()) if (!members.some((m) => m.node === node)) history.delete(node);
  return { servers: members.map((member) => judge(member, jobs, proven)), acts: first !== undefined && isThisJob(first) };
}

// watchServers surveys every 2 s, also while the job waits for the provider. The function that it returns gives the
// next result: an earlier one may be from before this server lost its majority.
function watchServers() {
  let next;
  (async () => {
    for (let pause = 0; ; pause = 2000) {
      next = sleep(pause).then(survey).catch((err) => ({ err }));
      await next;
    }
  })();
  let reported;
  return async () => {
    for (;;) {
      const { err, ...view } = await next;
      if (err instanceof Permanent) throw err;
      if (err && err.message !== reported) console.error(err.message);
      reported = err?.message;
      if (!err) return view;
    }
  };
}

module.exports = { watchLink, watchServers };
