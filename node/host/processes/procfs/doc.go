// Package procfs reads the listening sockets, resource usage and ancestry of other processes from /proc. It also kills a worker's
// descendants and borrows sockets. Processes that have exited or belong to other users are skipped.
//
// Concurrency: the package-level functions are stateless and safe for concurrent use.
//
// Read process.go, listening.go, sockets.go, wildcard.go, orphans.go, usage.go, then family.go.
package procfs
