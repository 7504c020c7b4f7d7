// Package stat provides predicates on file paths. All of them follow symlinks.
//
// Concurrency: the package is stateless.
package stat
