// Command witness is the Go counterpart of the Node.js app of the random test. It serves HTTP on an inherited socket (LISTEN_FDS) or on
// PORT. With DATAGRAMS=1 it serves UDP instead, and with WORK it is a job that exits after that duration. NOTES marks an app that must have
// only one worker in the cluster: the process holds a lock in that folder, and records there each start and any overlap with another
// worker. STORE is a folder that all workers share, for registers and for counts of messages.
//
// Concurrency: as in net/http; requests share nothing.
//
// Errors: it exits with code 1 if a file or socket cannot be opened.
//
// Read main.go, then store.go (registers) and streams.go.
package main
