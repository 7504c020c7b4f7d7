package tlsconn

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"syscall"
	"time"
)

// transport is the net.Conn underneath TLS: a TCP connection at first, and two in-memory buffers once detached.
type transport struct {
	*net.TCPConn
	prefix   []byte // read from the socket before TLS began; replayed first
	detached bool
	in       []byte // received ciphertext, not yet decrypted
	out      []byte // ciphertext to send
}

// wouldBlockError is returned by a detached transport that has no more input. crypto/tls treats it as temporary.
type wouldBlockError struct{}

func (wouldBlockError) Error() string   { return syscall.EAGAIN.Error() }
func (wouldBlockError) Timeout() bool   { return true }
func (wouldBlockError) Temporary() bool { return true }

// Is makes the error match EAGAIN, like that of a non-blocking socket.
func (wouldBlockError) Is(target error) bool { return target == syscall.EAGAIN }

func (tr *transport) Read(b []byte) (n int, err error) {
	switch {
	case len(tr.prefix) > 0:
		n = copy(b, tr.prefix)
		tr.prefix = tr.prefix[n:]
		return n, nil
	case !tr.detached:
		return tr.TCPConn.Read(b)
	case len(tr.in) == 0:
		return 0, wouldBlockError{}
	}
	n = copy(b, tr.in)
	tr.in = tr.in[n:]
	return n, nil
}

func (tr *transport) Write(b []byte) (int, error) {
	if !tr.detached {
		return tr.TCPConn.Write(b)
	}
	tr.out = append(tr.out, b...)
	return len(b), nil
}

func (tr *transport) SetDeadline(t time.Time) error {
	if tr.detached {
		return nil
	}
	return tr.TCPConn.SetDeadline(t)
}

// SetWriteDeadline implements net.Conn. crypto/tls calls it when sending close_notify.
func (tr *transport) SetWriteDeadline(t time.Time) error {
	if tr.detached {
		return nil
	}
	return tr.TCPConn.SetWriteDeadline(t)
}

// Conn is a TLS connection that can be detached from its socket and then encrypts and decrypts in memory.
type Conn struct {
	*tls.Conn
	transport *transport
}

// Client returns the client side of a TLS connection over c.
func Client(c *net.TCPConn, config *tls.Config) *Conn {
	tr := &transport{TCPConn: c}
	return &Conn{Conn: tls.Client(tr, config), transport: tr}
}

// Server returns the server side of a TLS connection over c. prefix holds any bytes already read from c.
func Server(c *net.TCPConn, prefix []byte, config *tls.Config) *Conn {
	tr := &transport{TCPConn: c, prefix: prefix}
	return &Conn{Conn: tls.Server(tr, config), transport: tr}
}

// TCP returns the underlying connection, for querying socket state.
func (c *Conn) TCP() *net.TCPConn { return c.transport.TCPConn }

// Detach removes the socket from Go's poller and hands it to the caller, which does all further I/O. Afterwards only Open, Seal and End may
// be called, by one goroutine at a time. On error the connection is unchanged.
func (c *Conn) Detach() (fd int, err error) {
	raw, err := c.transport.SyscallConn()
	if err != nil {
		return -1, err
	}
	cerr := raw.Control(func(old uintptr) {
		var errno syscall.Errno
		var n uintptr
		n, _, errno = syscall.Syscall(syscall.SYS_FCNTL, old, syscall.F_DUPFD_CLOEXEC, 0)
		if fd = int(n); errno != 0 {
			err = errno
		}
	})
	if cerr != nil {
		return -1, cerr
	}
	if err != nil {
		return -1, err
	}
	_ = c.transport.TCPConn.Close() // the duplicate keeps the socket open
	c.transport.detached = true
	return fd, nil
}

// Open consumes ciphertext and appends the plaintext of all complete records to dst, which must have enough capacity. io.EOF means that the
// other side closed its write direction after these bytes.
func (c *Conn) Open(dst, ciphertext []byte) ([]byte, error) {
	c.transport.in = ciphertext
	for {
		if len(dst) == cap(dst) {
			return dst, io.ErrShortBuffer
		}
		n, err := c.Conn.Read(dst[len(dst):cap(dst)])
		dst = dst[:len(dst)+n]
		if errors.Is(err, syscall.EAGAIN) { // input exhausted
			return dst, nil
		}
		if err != nil {
			return dst, err
		}
	}
}

// Seal encrypts plain and appends it to dst, after any pending output.
func (c *Conn) Seal(dst, plain []byte) ([]byte, error) {
	return c.appendOutput(dst, func() error {
		_, err := c.Conn.Write(plain)
		return err
	})
}

// End appends a close_notify alert to dst.
func (c *Conn) End(dst []byte) ([]byte, error) { return c.appendOutput(dst, c.Conn.CloseWrite) }

// appendOutput appends any pending TLS protocol replies to dst, followed by the bytes that f writes.
func (c *Conn) appendOutput(dst []byte, f func() error) ([]byte, error) {
	c.transport.out = append(dst, c.transport.out...)
	err := f()
	dst, c.transport.out = c.transport.out, nil
	return dst, err
}
