// Package dns looks up the DNS records of sites. It queries authoritative name servers, because resolvers cache missing records.
//
// Concurrency: the functions are stateless and block on the network.
//
// Read addresses.go, propagation.go, delegation.go, then records.go (those that users are told to add).
package dns
