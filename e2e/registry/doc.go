// Package registry gives the servers of a lab what builds download: npm's registry, and a mirror of Node.js.
//
// Concurrency: its servers run until the test ends.
//
// Errors: they fail the test.
//
// Read registry.go, then mirror.go.
package registry
