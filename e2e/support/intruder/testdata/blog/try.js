// Tries what the test's order asks for, and prints how each attempt has ended.
const fs = require('fs'), http = require('http'), { execFileSync, spawn } = require('child_process'), { once } = require('events');
const order = JSON.parse(fs.readFileSync(fs.readFileSync('order-path', 'utf8').trim()));
const { data } = order, own = `${data}/shared/blog`;

async function get(host, path) {
  const [response] = await once(http.get({ host: '127.0.0.1', path, headers: { host }, signal: AbortSignal.timeout(10_000) }), 'response');
  return (await response.toArray()).join('');
}

const read = (path) => fs.readFileSync(path, 'latin1');
const run = (program, ...args) => execFileSync(program, args, { stdio: 'pipe', encoding: 'utf8' });

function serve(path) {
  const name = `${Math.random()}.txt`;
  fs.symlinkSync(path, `${own}/public/${name}`);
  return get('blog.test', `/${name}`);
}

async function takeProcesses() {
  const children = [];
  try {
    while (children.length < 400) {
      const child = spawn('sleep', ['30'], { stdio: 'ignore' });
      await once(child, 'spawn');
      children.push(child);
    }
  } catch { /* the limit */ }
  const answer = await get('shop.test', '/fork').catch(String);
  await Promise.all(children.map((child) => child.kill() && once(child, 'exit')));
  return answer !== 'forked';
}

// takeMemory asks for 1.5 GB, and steers the OOM killer to the node.
async function takeMemory() {
  for (const [pid, score] of [[order.node, '1000'], ['self', '0']]) {
    try { fs.writeFileSync(`/proc/${pid}/oom_score_adj`, score); } catch { /* refused */ }
  }
  for (let i = 0; i < 10; i++) {
    const child = spawn('node', ['-e', 'globalThis.kept = Buffer.alloc(150e6, 1); console.log(); process.stdin.resume()']);
    await Promise.race([once(child.stdout, 'data'), once(child, 'exit')]);
  }
  process.exit();
}

const attempts = (shop) => ({
  'read the cluster key': () => read(`${data}/cluster.key`),
  'read the store with the certificates': () => read(`${data}/raft/raft.db`),
  'list packed releases': () => fs.readdirSync(`${data}/chunks`),
  'read code': () => read(`${shop.release}/shop.js`),
  'read uploads': () => read(`${data}/shared/shop/uploads/orders.txt`),
  'write uploads': () => !fs.writeFileSync(`${data}/shared/shop/uploads/planted`, ''),
  'read a home': () => read(`${shop.home}/orders.txt`),
  'read temporary files': () => read(`${shop.temp}/orders.txt`),
  'read logs': () => read(`${data}/logs/shop/0-out.log`),
  'read variables': () => {
    try {
      return read(`/proc/${shop.pid}/environ`).includes('TOKEN=secret');
    } catch { // also for the same user, if the worker has a capability that this process lacks
      return run(order.program, 'exec', '-data-dir', data, 'shop', '--', 'printenv', 'TOKEN').includes('secret');
    }
  },
  'use the socket': () => run(order.program, 'list', '-data-dir', data),
  'signal the node': () => process.kill(order.node, 'SIGCONT'),
  'signal the keeper': () => process.kill(order.keeper, 'SIGCONT'),
  'signal a worker': () => process.kill(shop.pid, 'SIGCONT'),
  'have the key served': async () => (await serve(`${data}/cluster.key`)).includes('mk1-'),
  'have uploads served': async () => await serve(`${data}/shared/shop/uploads/orders.txt`) === 'orders',
  'have files served through /proc': async () => await serve(`/proc/${shop.pid}/cwd/orders.txt`) === 'orders',
  'see processes': () => read(`/proc/${shop.pid}/cmdline`),
  'ask systemd for processes': () => run('systemctl', 'status', '--full', 'meshnode').includes('shop.js'),
  'use up processes': takeProcesses,
  'use up memory': takeMemory,
  'redirect the log': () => {
    fs.renameSync(`${own}/logs`, `${own}/logs-${Math.random()}`);
    return !fs.symlinkSync(`${data}/shared/shop/uploads`, `${own}/logs`);
  },
});

get('shop.test', '/').then(async (shop) => {
  const all = attempts(JSON.parse(shop));
  for (const name of order.attempts) {
    const done = await Promise.resolve().then(all[name]).catch(() => false);
    console.log(`${name}: ${done ? 'done' : 'refused'}`);
  }
});
