// POST takes an order. GET tells what the shop has, and who it is.
const fs = require('fs')
const pool = new (require('pg').Pool)({ connectionString: process.env.DATABASE_URL })
const redis = new (require('ioredis'))(process.env.REDIS_URL)
pool.on('error', () => {})
redis.on('error', () => {})

async function answer(request) {
  if (request.method === 'POST') {
    await pool.query('insert into orders values ($1)', [Number(request.url.slice(1)) || 0])
    return String(await redis.incr('orders'))
  }
  if (request.url === '/ping') return JSON.stringify({ pong: [await redis.ping(), (await pool.query('select 1')).rowCount] })
  if (request.url === '/upload') fs.writeFileSync('uploads/photo', 'a photo')
  const { rows } = await pool.query("select count(*), (select count(*) from pg_extension where extname = 'earthdistance') e from orders")
  return `version=${fs.readFileSync('VERSION', 'utf8').trim()} postgres=${rows[0].count} redis=${await redis.get('orders') || 0} ` +
    `extension=${rows[0].e} key=${process.env.STRIPE_KEY} user=${require('os').userInfo().username}\n`
}

require('http').createServer((request, response) => {
  answer(request).then(text => response.end(text), error => response.writeHead(500).end(error.message))
}).listen(3000)
