'use strict';
// Connects the cache handler to the response that it works for: to hold back an editor's, and to mark those that the node may store.
const { IncomingMessage, ServerResponse } = require('http');
const { Socket } = require('net');
const { isShared } = require('./requests.cjs');
const purges = require('./purges.cjs');
const { ignore } = require('./words.cjs');

const markHeader = 'Meshnode-Cache'; // balancer/web/cache/DESIGN.md has its format
const foreverMs = 365 * 24 * 3600 * 1000;
const imageMs = 60 * 1000; // Next.js does not tell an image's age
const staleMs = 250; // while a page is being renewed, this spares the workers all but a few requests
const unknownMs = 1000; // for a page whose Cache-Control is the project's, and so does not tell when Next.js renews it
const maxRenewalMs = 60 * 1000;
const maxTags = 200;

// Next.js reads these in a request for a prerendered page, and does not always say so in Vary.
const keyedHeaders = ['rsc', 'next-router-state-tree', 'next-router-prefetch', 'next-router-segment-prefetch', 'next-url', 'x-nextjs-data',
  'x-middleware-prefetch'];
// One visitor could change the page for all with another header of Next.js or Vercel.
const steeringHeader = /^(next-|x-(action|invoke|matched|middleware|next|nextjs|now|prerender)-)/;

const open = new Map(); // by request ID: { request, response, page }. Next.js gives its handlers only a copy of the headers.
const holds = new WeakMap(); // by socket: how many
let build = null;
let ownServer = null;

function readSeconds(response, directive) {
  const found = new RegExp(`(?:^|[ ,])${directive}=(\\d+)`).exec(response.getHeader('cache-control'));
  return found ? Number(found[1]) : 0;
}

// findLifetime returns for how many milliseconds Next.js would send the same, or 0.
function findLifetime({ response, page }, route) {
  const state = response.getHeader('x-nextjs-cache'); // it is missing if a part of the response is rendered for this visitor
  if (route.isPlainPage) return foreverMs;
  if (!state) return 0;
  const seconds = readSeconds(response, route.isImage ? 'max-age' : 's-maxage');
  if (seconds === 0) return 0;
  if (route.isImage) return state === 'STALE' ? staleMs : Math.min(seconds * 1000, imageMs);
  // Next.js 15 may use one request's handler for another, and lets a request join a rendering that began before a purge.
  purges.refresh();
  const verdict = route.forms.includes(page?.path) ? page.judge() : 'expired';
  if (verdict === 'expired') return 0;
  if (verdict === 'stale' || state === 'STALE') return staleMs;
  if (route.hasOwnCaching) return unknownMs;
  return Math.max(Math.floor(page.lastModified + seconds * 1000 - purges.now()), staleMs);
}

function mark(exchange) {
  const { request, response, page, url } = exchange;
  if (!build || /no-store|private/.test(response.getHeader('cache-control'))) return;
  const route = build.describe(url.split('?', 1)[0]);
  const lifetime = route ? findLifetime(exchange, route) : 0;
  if (lifetime === 0) return;
  if (exchange.headerNames.some((name) => steeringHeader.test(name) && !keyedHeaders.includes(name))) return;
  if (request.headers.cookie?.includes('__prerender_bypass')) return;
  const tags = page ? page.tags : [];
  const names = tags.length > maxTags ? '*' : tags.map((tag) => purges.nameOf(tag).expired).join(',');
  response.setHeader(markHeader, `${lifetime};${keyedHeaders.join(',')};${names}`);
}

function markBeforeHeaders(exchange) {
  const { response } = exchange;
  const { writeHead } = response;
  response.writeHead = function markAndWriteHead(status, ...rest) {
    if (status === 200 && !this.headersSent) mark(exchange);
    return writeHead.call(this, status, ...rest);
  };
}

function onStart({ request, response, socket, server }) {
  ownServer = server;
  const id = request.headers['x-request-id'];
  if (!id) return;
  if (open.has(id)) { // a proxy in front has chosen the IDs, and the handlers of these two cannot be told apart
    open.get(id).isAmbiguous = true;
    return;
  }
  const exchange = { request, response, url: request.url, headerNames: Object.keys(request.headers), page: null, isAmbiguous: false };
  open.set(id, exchange);
  response.once('close', () => open.delete(id));
  // A custom server may ask for a login before Next.js sees the request. Only Next.js's own sets this title.
  if (request.method === 'GET' && isShared(socket) && process.title.startsWith('next-server')) markBeforeHeaders(exchange);
}

function follow() {
  require('diagnostics_channel').channel('http.server.request.start').subscribe(onStart);
}

function noteBuild(found) {
  build = found;
}

// notePage records which entry a response is made of.
function notePage(headers, page) {
  const exchange = open.get(headers['x-request-id']);
  if (exchange) exchange.page = exchange.isAmbiguous ? null : page;
}

function release(socket) {
  holds.set(socket, holds.get(socket) - 1);
  if (holds.get(socket) > 0) return;
  delete socket.uncork;
  while (socket.writableCorked > 0) socket.uncork();
}

// holdResponse lets no byte leave until a purge has reached all servers, so the editor's next request sees the change wherever it goes.
// Next.js itself waits for its handlers in a server action, but not in a route handler.
function holdResponse(headers, shared) {
  const socket = open.get(headers['x-request-id'])?.response.socket;
  if (!socket) return;
  holds.set(socket, (holds.get(socket) || 0) + 1);
  socket.cork();
  socket.uncork = ignore; // the end of a response would lift all corks
  shared.then(() => release(socket));
}

// askOwnServer gives this process a HEAD request, and resolves with its status. Through its port, the request might reach another one.
function askOwnServer(url, headers) {
  if (!ownServer) return Promise.resolve(0);
  const socket = Object.defineProperty(new Socket(), 'remoteAddress', { value: '127.0.0.1' });
  const request = Object.assign(new IncomingMessage(socket), { method: 'HEAD', url, headers: { ...headers }, complete: true });
  const response = new ServerResponse(request);
  request.push(null);
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, maxRenewalMs, 0).unref();
    response.end = () => {
      clearTimeout(timer);
      resolve(response.statusCode);
      return response;
    };
    ownServer.emit('request', request, response);
  });
}

module.exports = { askOwnServer, follow, noteBuild, notePage, holdResponse };
