// Package dns looks up the records of sites. It asks a zone's own name servers, because a resolver remembers for long that a record is
// missing.
//
// Concurrency: the functions keep no state, and wait for the network.
//
// Read addresses.go, then propagation.go.
package dns
