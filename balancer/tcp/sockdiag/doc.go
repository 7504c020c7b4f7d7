// Package sockdiag queries the kernel about TCP sockets that other processes hold. It lists them (All), checks whether a dialed connection
// has been accepted (Fates), and detects when a socket passed to a worker has closed (Tracker). It needs no privileges and sees only this
// process's network namespace.
//
// Concurrency: a Tracker is safe for concurrent use; Fates is not.
//
// Errors: the constructors fail if the kernel does not support the queries, and callers continue without them.
//
// Read outgoing_linux.go (connections that await a response), list_linux.go, fate_linux.go, tracker_linux.go.
package sockdiag
