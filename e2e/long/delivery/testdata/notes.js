// An app that keeps its rows in PostgreSQL, and its logins and rooms in Redis.
const express = require('express'), { RedisStore } = require('connect-redis');

(async () => {
  const pool = new (require('pg').Pool)({ host: '127.0.0.1', user: 'postgres' });
  await pool.query('select pg_advisory_xact_lock(1); create table if not exists notes (author text)');
  const redis = await require('redis').createClient({ url: 'redis://127.0.0.1:6379' }).connect();
  const adapter = require('@socket.io/redis-adapter').createAdapter(redis, await redis.duplicate().connect());
  const app = express();
  app.use(require('express-session')({ store: new RedisStore({ client: redis }), secret: 'test', resave: false, saveUninitialized: false }));
  app.post('/login/:name', (req, res) => res.send(req.session.name = req.params.name));
  app.use((req, res, next) => req.session.name ? next() : res.sendStatus(401));
  app.post('/notes', async (req, res) => res.json((await pool.query('insert into notes values ($1)', [req.session.name])).rowCount));
  app.get('/notes', async (req, res) => res.json((await pool.query('select from notes where author = $1', [req.session.name])).rowCount));
  const io = require('socket.io')(app.listen(3000), { adapter });
  io.on('connection', (socket) => socket.on('say', (text) => io.emit('said', text)));
})();
