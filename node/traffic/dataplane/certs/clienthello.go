package certs

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"
)

// MaxClientHello is the maximum size of a ClientHello in bytes, including record headers.
const MaxClientHello = 16 << 10

var (
	// ErrIncompleteHello means that more bytes of the ClientHello are needed.
	ErrIncompleteHello = errors.New("incomplete TLS ClientHello")
	// ErrNotTLS means that the data is not a TLS handshake.
	ErrNotTLS = errors.New("not a TLS handshake")
	// errHelloParsed aborts the handshake once the name is known.
	errHelloParsed = errors.New("read")
)

// SniffServerName is like ParseServerName, but reports only whether enough data has arrived instead of an error.
func SniffServerName(data []byte) (host string, complete bool) {
	host, err := ParseServerName(data)
	return host, !errors.Is(err, ErrIncompleteHello)
}

// ParseServerName returns the lowercase SNI name in a connection's first bytes, or "" if there is none. It is used when workers terminate
// TLS themselves; read the bytes with MSG_PEEK so that the worker still receives them.
func ParseServerName(data []byte) (string, error) {
	if len(data) > 0 && data[0] != 22 { // handshake record type (RFC 8446, 5.1)
		return "", ErrNotTLS
	}
	var name string
	reader := &sniffConn{Reader: bytes.NewReader(data)}
	err := tls.Server(reader, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		name = normalizeHost(hello.ServerName)
		return nil, errHelloParsed
	}}).Handshake()
	switch {
	case errors.Is(err, errHelloParsed):
		return name, nil
	case reader.hitEOF && len(data) < MaxClientHello:
		return "", ErrIncompleteHello
	}
	return "", ErrNotTLS
}

// sniffConn is a net.Conn that reads from a fixed buffer and discards writes.
type sniffConn struct {
	*bytes.Reader
	hitEOF bool
}

func (c *sniffConn) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.hitEOF = c.hitEOF || err == io.EOF
	return n, err
}

func (*sniffConn) Write(b []byte) (int, error) { return len(b), nil }

func (*sniffConn) Close() error { return nil }

func (*sniffConn) LocalAddr() net.Addr { return &net.TCPAddr{} }

func (*sniffConn) RemoteAddr() net.Addr { return &net.TCPAddr{} }

func (*sniffConn) SetDeadline(time.Time) error { return nil }

func (*sniffConn) SetReadDeadline(time.Time) error { return nil }

func (*sniffConn) SetWriteDeadline(time.Time) error { return nil }
