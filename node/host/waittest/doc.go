// Package waittest lets a test wait for a condition that no event announces, such as the state of another process.
//
// Concurrency: call it from the goroutine of the test.
package waittest
