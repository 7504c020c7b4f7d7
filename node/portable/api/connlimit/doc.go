// Package connlimit bounds the open connections of an HTTP server, so that idle clients cannot lock others out.
//
// Concurrency: a Limit may be shared by listeners and goroutines.
package connlimit
