// Package apitest stands in for a node in the tests of its clients.
//
// Concurrency: a goroutine serves until the test ends.
//
// Read node.go.
package apitest
