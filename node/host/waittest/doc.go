// Package waittest lets a test poll for a condition, such as the state of another process.
//
// Concurrency: call it from the test's goroutine.
package waittest
