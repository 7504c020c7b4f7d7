// Package manual reads the commands of the manual's pages, for the suites that run them.
//
// Concurrency: it has no state.
//
// Read manual.go.
package manual
