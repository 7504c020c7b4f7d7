// Package cache keeps prepared responses in memory, within one limit for all sites. DESIGN.md has the rules.
//
// Read entry.go (one response in its encodings), shelf.go (those of one source, and how they are loaded), then store.go (the limit).
//
// Concurrency: all types are safe for concurrent use. Shelf.Get and Shelf.Load never block.
//
// Errors: a failed load stores nothing, and the request goes the usual way.
package cache
