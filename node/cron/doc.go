// Package cron reads patterns of times, as cron has them, and tells when they come.
//
// Concurrency: a Schedule is used by one goroutine at a time.
//
// Errors: those of Parse; a pattern that cannot be read never comes.
//
// Read parse.go, then next.go.
package cron
