package files

import (
	"errors"
	"io"
	"net"

	"golang.org/x/sys/unix"
)

// sourceConn is the server's end of a socket pair.
type sourceConn struct {
	*net.UnixConn
	source Source
}

// Close does not wait, as that of the socket would for a sendfile from a hung disk.
func (c sourceConn) Close() error {
	go c.UnixConn.Close()
	return nil
}

// ReadFrom gets what http.ServeContent sends. A file's pages go into the socket by reference, so the proxy's read is their only copy. This
// goroutine waits for the disk, which the proxy's event loop must never do.
func (c sourceConn) ReadFrom(r io.Reader) (sent int64, err error) {
	if part, isPart := r.(*io.LimitedReader); isPart {
		if f, isFile := part.R.(file); isFile {
			sent, err = c.sendFile(f, part.N)
			if !errors.Is(err, unix.EINVAL) || sent > 0 { // not every file system can
				return sent, err
			}
		}
	}
	return io.Copy(struct{ io.Writer }{c}, r)
}

func (c sourceConn) sendFile(f file, size int64) (sent int64, err error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, err
	}
	var sendErr error
	err = raw.Write(func(socket uintptr) (isDone bool) {
		for sent < size {
			n, err := f.SendTo(int(socket), size-sent)
			switch {
			case errors.Is(err, unix.EINTR):
			case errors.Is(err, unix.EAGAIN):
				return false
			case err != nil, n == 0:
				sendErr = err
				return true
			default:
				sent += int64(n)
			}
		}
		return true
	})
	return sent, errors.Join(err, sendErr)
}
