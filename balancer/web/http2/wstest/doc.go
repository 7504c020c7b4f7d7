// Package wstest gives tests a client for WebSockets on HTTP/2 (RFC 8441). The client of net/http refuses their field :protocol, so this
// one adds it on the way out, and leaves streams and flow control to net/http.
//
// Concurrency: as http.ClientConn.
package wstest
