// Package tlsconn provides a TLS connection that can be detached from its socket. A caller with thousands of connections can then do the
// socket I/O itself and use the Conn only to encrypt and decrypt. Callers supply the TLS configuration and certificates.
//
// Concurrency: before Detach, a Conn behaves like a tls.Conn. Afterwards, one goroutine at a time may call Open, Seal and End.
//
// Errors: errors from crypto/tls are returned unchanged.
package tlsconn
