// An app whose requests depend on PostgreSQL (PGHOST), an HTTP service (UPSTREAM), or nothing. The query says what else a request does.
const http = require('http');

const pool = process.env.PGHOST && new (require('pg').Pool)({ user: 'postgres' });
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const ask = (url) => new Promise((resolve, reject) => http.get(url, (res) => res.resume().on('end', resolve)).on('error', reject));

function compute(ms) {
  const begun = process.cpuUsage();
  for (let used = begun; (used.user + used.system - begun.user - begun.system) / 1000 < ms; used = process.cpuUsage()) {
    for (let i = 0; i < 1e5; i++) global.sum = Math.sqrt(i);
  }
}

// A subscription always waits, and is never the cause.
if (process.env.SUBSCRIBE) (async () => { for (;;) await ask(process.env.SUBSCRIBE).catch(() => sleep(1000)); })();

// A background worker asks the database every POLL ms, whether it responds or not.
if (process.env.POLL) setInterval(() => pool.query('select pg_sleep(seconds) from speed').catch(() => {}), Number(process.env.POLL));

http.createServer(async (req, res) => {
  const query = new URL(req.url, 'http://app').searchParams;
  try {
    if (req.method === 'POST') await new Promise((resolve) => req.resume().on('end', resolve));
    if (pool) await pool.query('select pg_sleep(seconds) from speed');
    if (process.env.UPSTREAM) await ask(process.env.UPSTREAM);
    if (query.has('compute')) compute(Number(query.get('compute')));
    if (query.has('wait')) await sleep(Number(query.get('wait')));
    if (query.has('say')) console.log(query.get('say'));
    if (query.has('throw')) setImmediate(() => { throw new Error(query.get('throw')); });
    if (query.has('drop')) return req.socket.destroy();
    if (query.has('break')) return res.write('a part', () => setTimeout(() => res.destroy(), 20));
    if (query.has('grow')) global.kept = Buffer.alloc(200e6, 1);
    res.statusCode = Number(query.get('status') || 200);
  } catch {
    res.statusCode = 500;
  }
  res.end('{}');
}).listen(process.env.PORT || 3000);
