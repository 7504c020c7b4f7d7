// Package crowd has the clients of e2e/apps/live.js: many WebSockets that send messages and reconnect, and visitors of pages beside them.
//
// Concurrency: each client has its own goroutines. Any goroutine may call the methods of a Crowd.
//
// Read socket.go (one WebSocket), then crowd.go.
package crowd
