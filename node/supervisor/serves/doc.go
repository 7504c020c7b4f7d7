// Package serves decides whether a healthy worker accepts connections now, and resets its connections when it stops doing so.
//
// Concurrency: one goroutine calls Monitor.Run; all other methods are safe for concurrent use.
//
// Errors: the error of a Check is the reason for the standby that operators see.
//
// Files in reading order:
//
//	monitor.go   the state of one worker, and when it is checked
//	check.go     the checks: a URL, a command
//	tcp.go       the check by a TCP connection
//	sockets.go   the worker's open connections
package serves
