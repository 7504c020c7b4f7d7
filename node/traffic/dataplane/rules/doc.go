// Package rules translates a site's configured redirects, access lists, headers and locations into rules for the HTTP engine. A part is a
// subset of a site's requests with its own settings. The package does no I/O: callers supply files, passwords and rate limiters.
//
// Concurrency: all functions are pure.
//
// Read parts.go (splitting a site into parts), guards.go (what a part inherits), then rules.go (building the engine's rules).
// rollback.go has the guards that a rollback keeps.
package rules
