// Package primaries ensures that at most one instance of a service gets connections when several report being the primary.
//
// Each such instance regularly sends a claim to its witnesses: the Raft voters and the servers that may run the app. The claim with the
// highest epoch (the database's promotion count) wins; within an epoch, the highest rank wins.
//
// Concurrency: a Board is safe for concurrent use. An Arbiter is not.
//
// Read arbiter.go (one instance's decision), board.go (received claims), then witnesses.go (sending claims).
package primaries
