// Package globs parses the paths and glob patterns that select which files of an app are watched or ignored.
//
// Concurrency: values are immutable after parsing.
//
// Errors: none; an invalid pattern matches nothing.
//
// Read patterns.go, then roots.go.
package globs
