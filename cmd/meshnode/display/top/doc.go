// Package top shows the dashboard in a terminal of at least 80 by 24 characters.
//
// Concurrency: Run draws the screen; one goroutine reads keys and another queries the cluster.
//
// Errors: cluster errors appear on the second line, above the last data received.
//
// Read view.go (rendering, no I/O), then run.go.
package top
