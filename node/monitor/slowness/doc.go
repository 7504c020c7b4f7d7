// Package slowness decides whether an app is slower than usual, and why. A step is a 5-second sample. See node/monitor/DESIGN.md.
//
// Concurrency: a Detector is not safe for concurrent use. The functions are pure.
//
// Read baseline.go, detector.go, then diagnose.go.
package slowness
