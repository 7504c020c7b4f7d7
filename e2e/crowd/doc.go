// Package crowd has the clients of e2e/apps/live.js: many WebSockets that send messages and reconnect, and visitors of pages beside them.
//
// Read socket.go (one WebSocket), then crowd.go.
package crowd
