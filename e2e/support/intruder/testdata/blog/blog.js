setInterval(() => console.log('a line'), 50);
require('http').createServer((request, response) => {
  if (request.url === '/try') require('child_process').execFile('node', ['try.js'], (_, out, errors) => response.end(out + errors));
  else response.writeHead(404).end();
}).listen(3001);
