// Keeps each upload as a file, which it writes slowly.
const fs = require('fs')
if (fs.readFileSync('VERSION', 'utf8').endsWith('breaks-uploads')) throw new Error('no settings')
fs.mkdirSync('public/uploads', { recursive: true })

require('http').createServer((request, response) => {
  const name = request.url.slice(1)
  if (!name) return response.end(fs.readdirSync('public/uploads').join(' '))
  const file = fs.createWriteStream(`public/uploads/.${name}`)
  setTimeout(() => file.end(name, () => {
    fs.renameSync(`public/uploads/.${name}`, `public/uploads/${name}`)
    response.end('saved')
  }), 40)
}).listen(process.env.PORT)
