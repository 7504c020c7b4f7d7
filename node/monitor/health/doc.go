// Package health compares what runs in a cluster with what its configuration says should exist.
//
// Concurrency: all functions are pure.
//
// Read health.go, then services.go, files.go and risks.go. DESIGN.md has the rules.
package health
