// Package connect reaches a node: by its socket, or from another machine with a certificate or by SSH. It keeps the contexts.
//
// Concurrency: a Dialer may be called by several goroutines.
//
// Errors: a *DialError is a whole sentence for the operator.
//
// Read dial.go, certificate.go, sshaddress.go, login.go, tunnel.go and relay.go (the two ends of SSH), then contexts.go.
package connect
