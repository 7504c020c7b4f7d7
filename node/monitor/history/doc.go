// Package history keeps the requests and the memory of each app on this server, for a week, in a fixed amount of memory.
//
// Concurrency: a History belongs to one goroutine at a time. It has no clock: its owner calls Advance for each step.
//
// Read history.go, step.go, then saved.go.
package history
