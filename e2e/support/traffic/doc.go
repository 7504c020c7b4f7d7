// Package traffic sends the requests of end-to-end tests, and counts what became of them.
//
// Concurrency: functions may be called from parallel tests.
//
// Read clients.go (single requests), then streams.go (load during a fault).
package traffic
