// Package monitor follows the requests of this server's apps, and finds out why one is slow. DESIGN.md has the rules.
//
// Concurrency: Run takes the steps; all other methods may be called by any goroutine.
//
// Errors: what cannot be measured is missing from the evidence, and the finding then names no cause.
//
// Read monitor.go, inspect.go and waits.go (what a server sees of its workers), then findings.go (all servers together).
// usage.go measures for package capacity.
package monitor
