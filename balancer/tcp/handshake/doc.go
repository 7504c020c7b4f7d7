// Package handshake encodes the messages that two nodes exchange before a stream carries a client connection. The request (Ask) describes
// the connection in a Preamble, and the response (Answer) says whether the peer accepts it. On a plaintext stream whose ends share a
// secret, a MAC follows each message. The package does no I/O except for reading one request.
//
// Concurrency: everything is safe for concurrent use.
//
// Errors: ErrPreamble and ErrForged end the stream. ErrLine announces a "line": a stream that is reused for many connections.
//
// Read preamble.go (the description of a connection), then signed.go (requests, responses and their MACs).
package handshake
