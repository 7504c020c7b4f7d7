// Package servers tells when a cluster can spare a server, and when that server serves again.
//
// Concurrency: the functions keep no state.
//
// Errors: whole sentences for the operator.
//
// Read health.go.
package servers
