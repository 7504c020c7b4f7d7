'use strict';
const ours = { cmd: 'NODE_MESHNODE' }; // Node shows no message to the app whose command begins like this
const ignore = () => {};

// full tells whether a server takes no connection more. Before Node 21 a limit of 0 was none.
function full({ maxConnections, _connections }) {
  if (maxConnections == null || (maxConnections === 0 && parseInt(process.versions.node, 10) < 21)) return false;
  return _connections >= maxConnections;
}

// bindError is what Node makes of a port that cannot be had.
function bindError(errno, { address, port }) {
  const { getSystemErrorMap, getSystemErrorName } = require('util');
  const [code, text] = (getSystemErrorMap && getSystemErrorMap().get(errno)) || [getSystemErrorName(errno), ''];
  const host = address || '::';
  return Object.assign(new Error(`listen ${code}: ${text && `${text} `}${host}:${port}`), { code, errno, syscall: 'listen', address: host, port });
}

// The workers of an app share their keys for TLS tickets. The form is that of Node's cluster module, which reads it in other workers.
function readTicketKeys(server) {
  return server.getTicketKeys ? { ticketKeys: server.getTicketKeys().toString('hex') } : undefined;
}

function shareTicketKeys(server, data) {
  if (data?.ticketKeys && server.setTicketKeys) server.setTicketKeys(Buffer.from(data.ticketKeys, 'hex'));
}

module.exports = { ours, ignore, full, bindError, readTicketKeys, shareTicketKeys };
