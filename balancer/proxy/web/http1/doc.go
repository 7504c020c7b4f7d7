// Package http1 reads and writes the heads and bodies of HTTP/1.1 messages (RFC 9112), for a proxy: what two readers could take for different messages is
// refused, and what is sent on is written anew, never the bytes that came.
//
// It does no input or output, and keeps nothing: what it returns are parts of the bytes that it was given.
//
// Concurrency: a Request, an Answer and Chunks are one goroutine's at a time; all else may be used from any.
//
// Errors: a *Refusal, which is the status that the client is to see.
//
// Files in reading order: head.go (lines and fields), request.go, path.go, answer.go, write.go (what is sent on), chunks.go (bodies without a length).
package http1
