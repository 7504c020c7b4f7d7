// Package binaries builds the programs that the end-to-end tests run, each once: meshnode, its portable client, previous releases and the
// tests' Go program.
//
// Concurrency: a file lock serializes goroutines and processes that share a folder.
//
// Read binaries.go, then release.go (previous releases) and sources.go (Go's test cache).
package binaries
