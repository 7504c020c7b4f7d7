package peerport

import "meshnode/mesh/tlsconn"

// secureConn is a stream over TLS, whose socket can be taken away.
type secureConn struct {
	*tlsconn.Conn
	peer Identity // who is at the other end, once identify has found that out
}

// identify reads from the verified certificate who is at the other end, after the handshake: once, for whoever asks (PeerOf).
func (c *secureConn) identify() error {
	state := c.ConnectionState()
	if !state.HandshakeComplete || len(state.VerifiedChains) == 0 {
		return errNoIdentity
	}
	who, ok := identityOf(state.PeerCertificates[0])
	if !ok {
		return errNoIdentity
	}
	c.peer = who
	return nil
}
