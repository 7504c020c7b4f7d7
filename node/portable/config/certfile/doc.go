// Package certfile reads a site's TLS certificate, chain and private key from files in any common format and converts them to PEM.
// NewDialer uses such PEM as a client.
//
// Concurrency: the functions keep no state.
//
// Read files.go, then dial.go.
package certfile
