// Package registry gives a lab's servers access to the downloads that builds need: npm's registry and a Node.js mirror.
//
// Concurrency: its servers run until the test ends.
//
// Errors: they fail the test.
//
// Read registry.go, then mirror.go.
package registry
