// Package connect opens connections to a node's control API: over its Unix socket, or remotely with an operator certificate or SSH. It also
// stores contexts. As in kubectl, a context is a named set of addresses and credentials for one cluster.
//
// Concurrency: a Dialer may be called by several goroutines.
//
// Errors: the message of a *DialError is complete and can be shown to the operator as is.
//
// Read dial.go, certificate.go, sshaddress.go, login.go, tunnel.go and relay.go (client and server side of SSH), then contexts.go.
package connect
