// Package visitors decides whether this server should get visitors, and which servers the cluster's DNS name leads to.
//
// Concurrency: Run owns the probes and the name server. Any goroutine may call the other methods of a Monitor.
//
// Errors: a port that does not open, and a server that does not answer, are findings.
//
// Read verdict.go, monitor.go, peers.go (how the others are asked), then zone.go (what DNS answers). DESIGN.md has the why.
package visitors
