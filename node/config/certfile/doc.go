// Package certfile reads a site's TLS certificate, chain and private key from files in any common format and converts them to PEM.
//
// Concurrency: the functions are pure.
package certfile
