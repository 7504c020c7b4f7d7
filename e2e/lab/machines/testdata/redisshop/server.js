// A shop that keeps logins, jobs and its rooms in Redis, each with the library's default settings.
import express from 'express'
import session from 'express-session'
import { RedisStore } from 'connect-redis'
import { createClient } from 'redis'
import { Queue, Worker } from 'bullmq'
import { Server } from 'socket.io'
import { createAdapter } from '@socket.io/redis-adapter'
import { Pool } from 'pg'
import { promisify } from 'node:util'

const log = (error) => console.error(error.message)

const url = process.env.REDIS_URL
const [sessions, publisher, subscriber] = await Promise.all([1, 2, 3].map(() => createClient({ url }).on('error', log).connect()))
const queue = new Queue('orders', { connection: { url } }).on('error', log)
const pool = process.env.DATABASE_URL && new Pool({ connectionString: process.env.DATABASE_URL }).on('error', log)
const app = express()
const io = new Server(app.listen(3000), { adapter: createAdapter(publisher, subscriber) })
new Worker('orders', async (job) => { io.emit('shipped', job.data.order) }, { connection: { url } }).on('error', log)

app.use(session({ store: new RedisStore({ client: sessions }), resave: false, saveUninitialized: false, secret: 'shop' }))
app.get('/', (req, res) => res.send(`order ${req.session.order}\n`))
app.post('/:order', async (req, res) => {
  const order = Number(req.params.order)
  req.session.order = order
  await promisify(req.session.save).call(req.session)
  await queue.add('ship', { order }, { jobId: `order-${order}` })
  await pool?.query('insert into orders values ($1)', [order])
  res.end()
})
