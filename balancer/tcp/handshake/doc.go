// Package handshake encodes the messages that two nodes exchange before a stream carries a client connection. The request is a Preamble,
// which describes the connection. The response is one byte, which says whether the peer accepts it.
//
// Concurrency: everything is safe for concurrent use.
//
// Errors: ErrPreamble ends the stream. ErrLine announces a "line": a stream that is reused for many connections.
package handshake
