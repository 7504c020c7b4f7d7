// Package monitor detects slow and failing apps from this server's request statistics, and diagnoses the cause. See DESIGN.md.
//
// A step here is a 5-second sampling interval. An episode is a period of slow or failing requests. A finding is a problem shown by the
// status command; it names no cause if the evidence could not be measured.
//
// Concurrency: Run records the steps. All other methods are safe for concurrent use.
//
// Read monitor.go, inspect.go and waits.go (one server), findings.go (the cluster), then usage.go (input for package capacity).
package monitor
