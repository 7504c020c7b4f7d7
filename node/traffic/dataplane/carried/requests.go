package carried

import (
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"time"
)

func requestsPath(folder string) string { return filepath.Join(folder, "run", "requests") }

// RequestServer is the socket on which the current process takes requests from the previous ones.
type RequestServer struct {
	listener net.Listener
	done     chan struct{}
}

// ServeRequests gives each connection of a previous process to serve, which must not block.
func ServeRequests(folder string, serve func(net.Conn)) (*RequestServer, error) {
	l, err := listenPrivate(requestsPath(folder))
	if err != nil {
		return nil, fmt.Errorf("listen for the requests of previous processes: %w", err)
	}

	s := &RequestServer{listener: l, done: make(chan struct{})}
	go func() {
		defer close(s.done)
		acceptAll(l, func(conn net.Conn) {
			_, _ = conn.Write([]byte{0}) // see DialCurrent; serve finds a broken connection too
			serve(conn)
		})
	}()
	return s, nil
}

// Close returns once serve has got each connection that was accepted. It may be called again.
func (s *RequestServer) Close() {
	s.listener.Close()
	<-s.done
}

// acceptTimeout is how long a busy process may take to accept.
const acceptTimeout = 5 * time.Second

// DialCurrent connects to the current process, and waits until that has accepted. A connection in the backlog would be reset by the next
// upgrade, when its request can no longer be sent again.
func DialCurrent(folder string) (net.Conn, error) {
	conn, err := net.DialTimeout("unix", requestsPath(folder), acceptTimeout)
	if err != nil {
		return nil, err
	}

	_ = conn.SetDeadline(time.Now().Add(acceptTimeout)) // a socket supports it
	_, err = io.ReadFull(conn, make([]byte, 1))
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}
