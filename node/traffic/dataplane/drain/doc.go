// Package drain decides for how long a worker that has to stop keeps which of its clients. DESIGN.md has the rules.
//
// Read drain.go, then stopfirst.go.
//
// Concurrency: a Drain belongs to one goroutine, which it blocks.
//
// Errors: there are none. What cannot finish is cut, and counted.
package drain
