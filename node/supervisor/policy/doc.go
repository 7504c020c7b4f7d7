// Package policy decides when a worker is ready, and when it is replaced. Each policy takes a sample and returns a reason.
//
// Concurrency: the caller guards each value, except Health and ReplacementQueue. A FileWatch has a goroutine of its own.
//
// Errors: only WatchFiles can fail.
//
// Read readiness.go, then queue.go, and the policies memory.go, hang.go, health.go, schedule.go and files.go.
package policy
