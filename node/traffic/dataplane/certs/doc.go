// Package certs manages the certificates of sites and terminates TLS for their clients.
//
// Certificates and other secrets are stored in the replicated cluster configuration, encrypted with the cluster key. The leader orders and
// renews certificates through ACME (see Tasks), and any server can respond to the CA's challenges. The package does not listen, read
// requests or map hosts to apps: callers pass an accepted connection to Handshake and get a plaintext stream back.
//
// Concurrency: a Terminator is safe for concurrent use. The certificate table is swapped atomically, without affecting open connections.
//
// Errors: callers may branch on ErrNoCertificate and ErrChallenge. Import errors are worded for the operator. No error contains a key.
//
// Read terminator.go (handshakes), table.go (certificate selection), keypair.go (parsing), vault.go (secrets), load.go (loading on each
// server), tickets.go (session resumption), managed.go, orders.go, renewal.go, retry.go, records.go, outage.go, attempt.go, ca.go,
// storage.go and lease.go (ACME orders),
// challenge.go and dns.go (ACME challenges), clients.go (client certificates), clienthello.go (SNI for TLS passthrough), then
// status.go and routes.go (operator API), and the files added*.go (the domains of "meshnode host add").
// DESIGN.md explains the decisions.
package certs
