// Package procfs reads of /proc what the kernel tells of processes that are not ours: where they listen, how they are, and which of them descend from a worker. It
// ends the latter, and borrows sockets.
//
// Concurrency: all functions may be called from any goroutine; they keep nothing.
//
// Errors: processes that are gone, and those of other users, are passed over.
//
// Files in reading order: listening.go, sockets.go, wildcard.go, orphans.go, usage.go (CPU time and sockets of a worker), family.go,
// delay.go, programpages.go.
package procfs
