// Package streams tests how WebSockets and event streams are placed, ended and moved.
package streams
