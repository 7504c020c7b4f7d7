// Package http1 parses and writes HTTP/1.1 messages (RFC 9112) for a proxy. It rejects input that two parsers could interpret differently,
// and always re-encodes a message instead of forwarding the received bytes.
//
// It does no I/O, and parsed values are slices of the input. A header block is the start line, the headers and the empty line.
//
// Concurrency: Request, Response and ChunkDecoder are not safe for concurrent use; everything else is.
//
// Errors: a *StatusError holds the status to send to the client.
//
// Read header.go (lines and headers), request.go, path.go, response.go, write.go (encoding), chunks.go (chunked bodies).
package http1
