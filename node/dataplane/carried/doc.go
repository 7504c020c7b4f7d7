// Package carried marks workers that former processes of the node still carry connections to.
//
// A process that another binary has replaced carries the connections that cross it to their end, and its successors know nothing of them. So it marks each worker that
// has such connections by a file, and holds a lock on that file until they are over or the process has ended. A successor takes no worker for drained whose file is
// locked. After several upgrades several processes may mark the same worker, each by a file of its own.
//
// Concurrency: all functions may be called from any goroutine of any process.
//
// Errors: the file system's.
package carried
