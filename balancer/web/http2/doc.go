// Package http2 translates between HTTP/2 (RFC 9113) and HTTP/1.1 text, as a server for clients and as a client of workers. It opens no
// sockets and starts no goroutines; DESIGN.md explains why. Here a peer is the other end of a connection, and a call is a gRPC call.
//
// Concurrency: one event loop owns a LoopState with all its connections and streams. Only Stats may be read elsewhere.
//
// Read conn.go (connection lifecycle), frame.go, receive.go (incoming frames), headers.go (header blocks to text), stream.go (stream
// lifecycle and reading), send.go (text to frames), encoder.go, limits.go (floods and timeouts), window.go, length.go (requests without a
// length), buffers.go, websocket.go, grpc.go, worker.go (connections to workers).
package http2
