// Package http2 translates between HTTP/2 (RFC 9113) and HTTP/1.1 text, in the server's role and in the client's.
// It opens no sockets and starts no goroutines. DESIGN.md has the reasons.
//
// Concurrency: one event loop owns a Shared with all its connections and streams. Only Stats may be read elsewhere.
//
// Files in reading order: conn.go (a connection's life), frame.go, receive.go (frames that arrive), headers.go (header
// blocks become text), stream.go (a stream's life, and Read), send.go (text becomes frames), encoder.go,
// limits.go (floods and
// timeouts), window.go, length.go (requests without one), buffers.go, websocket.go, grpc.go,
// worker.go (which calls share a connection, and how they end).
package http2
