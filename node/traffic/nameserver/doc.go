// Package nameserver is the authoritative DNS server of one name, which leads to the cluster's servers. It has no other records, no
// recursion and no transfers.
//
// Concurrency: one goroutine calls Publish and Close. Any may call Count and Probe.
//
// Errors: Publish returns the first address that does not open, and tries it again at its next call. A bad query gets a DNS error, or
// nothing.
//
// Read zone.go (the answers), probe.go (how servers ask each other), limiter.go, then server.go (the sockets).
package nameserver
