// Package capacity estimates how many servers the load needs. DESIGN.md has the rules.
//
// Concurrency: the functions are pure.
//
// Read estimate.go, then limit.go.
package capacity
