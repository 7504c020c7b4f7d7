// Package purges tells every worker and every store of pages, on all servers, which tags of an app have been purged.
//
// Concurrency: all methods are safe for concurrent use. Those of Table do not wait for the disk, because event loops call them.
//
// Read table.go (one app's purges, and their file), then ledger.go (all apps), workers.go and queue.go (where purges come from),
// peers.go (other servers) and stall.go (catching up).
package purges
