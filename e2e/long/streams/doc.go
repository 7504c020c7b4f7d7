// Package streams tests that real clients of WebSockets and event streams come back by themselves.
package streams
