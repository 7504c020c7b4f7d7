// Package stat answers yes-or-no questions about a path. All of them follow symbolic links.
//
// Concurrency: it has no state.
package stat
