// Package process signals and waits for a running worker, which is either an OS process group or a server inside the node.
//
// Concurrency: one goroutine calls Wait. The other methods are safe for concurrent use.
//
// Errors: a failure to wait is reported in the Exit. Signalling an exited process has no effect.
//
// Read process.go, group.go, server.go, then memory.go.
package process
