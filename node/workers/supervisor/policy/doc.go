// Package policy decides when a worker is ready and when it must be replaced. Each policy takes a sample and returns a reason to act. A
// round replaces all workers of an app, one at a time.
//
// Concurrency: only Health and the rounds of a ReplacementQueue have their own locks. A FileWatch runs its own goroutine.
//
// Errors: only WatchFiles can fail.
//
// Read readiness.go, then queue.go, and the policies memory.go, hang.go, reprieve.go, health.go, schedule.go and files.go.
package policy
