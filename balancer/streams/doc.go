// Package streams decides when open WebSockets and event streams are ended, so that their clients reconnect elsewhere.
//
// Concurrency: none. It is pure, and its caller passes in the time. Errors: none.
//
// Files in reading order: drain.go (a worker or server stops), mover.go (a worker is overloaded). DESIGN.md has the why.
package streams
