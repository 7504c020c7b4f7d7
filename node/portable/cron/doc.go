// Package cron parses cron patterns and computes when they are next due.
//
// Concurrency: a Schedule is used by one goroutine at a time.
//
// Errors: only Parse returns them; the other functions treat an invalid pattern as never due.
//
// Read parse.go, then next.go.
package cron
