// listen.js ORDER: orders through web-1, and ends once a visitor of each server has heard that the job is done.
import { once } from 'node:events'
import { io } from 'socket.io-client'

const order = Number(process.argv[2])
const visitors = [1, 2, 3].map((i) => io(`http://web-${i}`, { transports: ['websocket'] }))
await Promise.all(visitors.map((visitor) => once(visitor, 'connect')))
const heard = visitors.map((visitor) => new Promise((resolve) => visitor.on('shipped', (one) => one === order && resolve())))
await fetch(`http://web-1/${order}`, { method: 'POST' })
await Promise.all(heard)
process.exit()
