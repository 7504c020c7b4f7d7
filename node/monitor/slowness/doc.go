// Package slowness decides whether an app is slower than usual, and why. node/monitor/DESIGN.md has the rules.
//
// Concurrency: a Detector belongs to one goroutine; the functions are pure.
//
// Read baseline.go, detector.go, then diagnose.go.
package slowness
