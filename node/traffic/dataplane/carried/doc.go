// Package carried tracks the workers to which a node's previous processes still relay connections.
//
// After an upgrade, the old process keeps relaying its open connections, which the new process cannot see. The old process therefore locks
// a file, the mark, for each affected worker until the connections close or it exits. A worker with a locked mark does not count as
// drained. After several upgrades, a worker may have one mark per process.
//
// The old process hears nothing of the cluster, so it decides nothing. It takes the new one's orders on a socket, and passes it
// requests on another.
//
// Read carried.go, then orders.go and requests.go.
//
// Concurrency: all functions may be called from any goroutine of any process.
//
// Errors: file system errors are returned unchanged.
package carried
