// Keeps notes with lowdb, which reads its file once and saves it by a rename. It answers slowly, and saves at the stop signal too.
import fs from 'node:fs'
import http from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { JSONFilePreset } from 'lowdb/node'

fs.mkdirSync('notes', { recursive: true })
const db = await JSONFilePreset('notes/db.json', [])
if (fs.readFileSync('VERSION', 'utf8').endsWith('breaks-notes')) throw new Error('no settings')

process.once('SIGINT', stop).once('SIGTERM', stop)
async function stop() {
  const note = `stop-${process.pid}-${Date.now()}`
  await sleep(50)
  await db.update(notes => notes.push(note))
  fs.appendFileSync(process.env.CONFIRMED_AT_STOP, note + '\n')
  process.exit(0)
}

http.createServer(async (request, response) => {
  const note = request.url.slice(1)
  if (!note) return response.end(db.data.join(' '))
  await sleep(40)
  await db.update(notes => notes.push(note))
  if (note.endsWith('0')) fs.utimesSync('notes/db.json', 1, 1) // as a file that was restored from a backup
  response.end('saved')
}).listen(process.env.PORT)
