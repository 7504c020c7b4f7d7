// Package events keeps what has happened in the cluster, over restarts and the loss of servers. node/monitor/DESIGN.md has the
// rules.
//
// Concurrency: all methods may be called by any goroutine. Run writes the file and sends the copies.
//
// Errors: events that cannot be written or sent stay in memory, and are tried again.
//
// Read log.go (one server's events), recorder.go (copies, and questions), then describe.go (their texts).
package events
