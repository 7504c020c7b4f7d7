// Speaks HTTP/1.1 on a bare socket, so that a test decides every byte of an answer and sees every byte of a request.
// plan.json in the working folder says what to answer. Each complete request is appended to <id>.requests before it is answered,
// and <id>.closed appears when a connection closes that has carried one.
const fs = require('fs');
const net = require('net');

// requestLength is the length of the request that text begins with, or 0 while it is incomplete.
function requestLength(text, headLength) {
  const head = text.slice(0, headLength);
  if (!/\r\ntransfer-encoding:/i.test(head)) {
    const length = headLength + Number(/\r\ncontent-length: (\d+)/i.exec(head)?.[1] ?? 0);
    return text.length >= length ? length : 0;
  }
  for (let at = headLength; ;) {
    const lineEnd = text.indexOf('\r\n', at);
    if (lineEnd < 0) return 0;
    const size = parseInt(text.slice(at, lineEnd), 16);
    if (!size) {
      const end = text.indexOf('\r\n\r\n', lineEnd);
      return end < 0 ? 0 : end + 4;
    }
    at = lineEnd + 2 + size + 2;
  }
}

net.createServer({ noDelay: true }, (socket) => {
  let text = '';
  let plan = null;
  let lastID = null;
  socket.setEncoding('latin1');
  socket.on('error', () => {}); // resets are part of the tests
  socket.on('close', () => lastID && fs.writeFile(`${lastID}.closed`, '', () => {}));
  socket.on('data', (data) => {
    text += data;
    while (!socket.writableEnded && text.includes('\r\n\r\n')) {
      if (!plan) {
        plan = JSON.parse(fs.readFileSync('plan.json', 'utf8'));
        socket.write(Buffer.from(plan.early ?? '', 'base64'));
      }
      const length = requestLength(text, text.indexOf('\r\n\r\n') + 4);
      if (!length) return;
      const request = text.slice(0, length);
      fs.appendFileSync(`${plan.id}.requests`, request, 'latin1');
      const answer = Buffer.from(plan.answer ?? '', 'base64');
      if (plan.hangUp) socket.end(answer);
      else socket.write(answer);
      [text, lastID, plan] = [text.slice(length), plan.id, null];
    }
  });
}).listen(process.env.PORT);
