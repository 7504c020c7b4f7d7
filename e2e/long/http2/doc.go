// Package http2 tests HTTP/2 and gRPC with real clients, floods and a slow link.
package http2
