'use strict';
// An audit log that reads each request's client after the response. /log lists the entries as "path address".
// FRAMEWORK=express reads req.ip of Express.
const requests = [];
const readClient = (req) => (process.env.FRAMEWORK === 'express' ? req.ip : req.socket.remoteAddress);

function serve(req, res) {
  if (req.url !== '/log') requests.push(req);
  res.end(requests.map((each) => `${each.url} ${readClient(each)}\n`).join(''));
}

require('http').createServer(process.env.FRAMEWORK === 'express' ? require('express')().use(serve) : serve).listen(3000);
