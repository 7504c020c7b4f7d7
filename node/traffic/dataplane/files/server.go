package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// idleTimeout is longer than the HTTP proxy keeps an idle connection to this server.
const idleTimeout = time.Minute

// Server serves the static files of sites to the node's HTTP proxy, over socket pairs. Call Close when done.
type Server struct {
	srv       http.Server
	conns     chan net.Conn
	done      chan struct{}
	closeOnce sync.Once
	wg        sync.WaitGroup
}

// Source describes where a site's files come from. Folder takes precedence over Assets.
type Source struct {
	App    string
	Folder *Folder // nil if the site has no root
	Bundle string  // the packed release that Folder came from, if any
	Assets Assets  // files of other releases; may be nil
}

type sourceKey struct{}

// New starts a server.
func New() *Server {
	s := &Server{conns: make(chan net.Conn), done: make(chan struct{})}
	s.srv = http.Server{Handler: http.HandlerFunc(handleRequest), IdleTimeout: idleTimeout, ReadHeaderTimeout: idleTimeout,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, sourceKey{}, c.(sourceConn).source)
		}}
	s.wg.Go(func() { _ = s.srv.Serve(pairListener{s}) }) // ends with Close
	return s
}

// Connect returns a socket on which the source's files are served over HTTP. It blocks only briefly.
func (s *Server) Connect(source Source) (fd int, err error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return -1, fmt.Errorf("connect to the files of a site: %w", err)
	}
	f := os.NewFile(uintptr(fds[1]), "files")
	c, err := net.FileConn(f) // duplicates the descriptor
	f.Close()
	if err == nil {
		select {
		case s.conns <- sourceConn{c.(*net.UnixConn), source}:
			return fds[0], nil
		case <-s.done:
			c.Close()
			err = net.ErrClosed
		}
	}
	unix.Close(fds[0])
	return -1, fmt.Errorf("connect to the files of a site: %w", err)
}

// pairListener is a net.Listener that accepts the connections made by Connect.
type pairListener struct{ *Server }

func (l pairListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l pairListener) Addr() net.Addr { return &net.UnixAddr{Name: "files", Net: "unix"} }

func (l pairListener) Close() error {
	l.closeOnce.Do(func() { close(l.done) })
	return nil
}

// Close stops the server and closes its connections.
func (s *Server) Close() error {
	err := s.srv.Close() // also closes the listener
	s.wg.Wait()
	return err
}

func handleRequest(w http.ResponseWriter, r *http.Request) {
	s, _ := r.Context().Value(sourceKey{}).(Source)
	if s.Folder == nil {
		serveAsset(w, r, s)
		return
	}
	switch f, err := s.Folder.openFile(r.URL.Path); {
	case err == nil:
		defer f.Close()
		f.serveContent(w, r)
	case s.Assets != nil && errors.Is(err, fs.ErrNotExist) && !f.content.private:
		serveAsset(w, r, s)
	default:
		serveError(w, r, err)
	}
}
