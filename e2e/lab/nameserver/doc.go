// Package nameserver answers DNS queries in a lab.
//
// Concurrency: a server has its own goroutines, which end with the test.
//
// Errors: they fail the test.
//
// Read nameserver.go.
package nameserver
