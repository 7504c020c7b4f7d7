// Package events keeps a cluster event log that survives restarts and the loss of servers. Each server copies its events to the replicas,
// the first three running servers. Failed writes and copies are retried from memory. See node/monitor/DESIGN.md.
//
// Concurrency: all methods are safe for concurrent use. Run writes the file and replicates the events.
//
// Read log.go (one server's events), recorder.go (replication and queries), then describe.go (event texts).
package events
