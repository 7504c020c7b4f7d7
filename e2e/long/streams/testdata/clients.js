'use strict';
// node clients.js KIND HOST: five clients with their library's defaults. Each prints what it gets.
const { createClient } = require('graphql-ws');
const { io } = require('socket.io-client');
const WebSocket = require('ws');

const [kind, host] = process.argv.slice(2);
for (let i = 0; i < 5; i++) {
  const print = (text) => console.log('client', i, text, 'end');
  if (kind === 'socket.io') {
    io(`http://${host}`, { forceNew: true }).on('worker', print);
    continue;
  }
  createClient({ url: `ws://${host}/graphql`, webSocketImpl: WebSocket })
    .subscribe({ query: 'subscription { worker }' }, { next: ({ data }) => print(data.worker), error: console.error, complete() {} });
}
