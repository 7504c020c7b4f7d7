// Package history keeps a week of request and memory statistics for each app on this server, in fixed-size ring buffers.
//
// Concurrency: a History is not safe for concurrent use. It has no clock: the caller calls Advance once per step (5 seconds).
//
// Read history.go, step.go, then saved.go.
package history
