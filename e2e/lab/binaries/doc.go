// Package binaries builds the programs that the end-to-end tests run, each once: meshnode, its portable client, former releases and
// the tests' Go program.
//
// Concurrency: goroutines and processes that share a folder take turns by a file lock.
//
// Read binaries.go, then release.go (former releases) and sources.go (Go's test cache).
package binaries
