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

// idleLimit is how long a connection may wait for a request: longer than an engine keeps it.
const idleLimit = time.Minute

// Server answers for the files of sites. It needs Close.
type Server struct {
	srv   http.Server
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
	wait  sync.WaitGroup
}

// Source is what the files of one site come from. The folder is asked first.
type Source struct {
	App    string
	Folder *Folder // nil if the site has no root
	Bundle string  // from which Folder was unpacked, if it was
	Assets Assets  // nil if there are none
}

// rooted is a connection to the files of one site.
type rooted struct {
	net.Conn
	source Source
}

type folderKey struct{}

// New starts a server.
func New() *Server {
	s := &Server{conns: make(chan net.Conn), done: make(chan struct{})}
	s.srv = http.Server{Handler: http.HandlerFunc(serve), IdleTimeout: idleLimit, ReadHeaderTimeout: idleLimit,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, folderKey{}, c.(rooted).source)
		}}
	s.wait.Go(func() { _ = s.srv.Serve(pairs{s}) }) // ends with Close
	return s
}

// Connect returns a socket at whose other end the files of a site are served. It does not block for long.
func (s *Server) Connect(source Source) (fd int, err error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return -1, fmt.Errorf("connect to the files of a site: %w", err)
	}
	f := os.NewFile(uintptr(fds[1]), "files")
	c, err := net.FileConn(f) // duplicates
	f.Close()
	if err == nil {
		select {
		case s.conns <- rooted{c, source}:
			return fds[0], nil
		case <-s.done:
			c.Close()
			err = net.ErrClosed
		}
	}
	unix.Close(fds[0])
	return -1, fmt.Errorf("connect to the files of a site: %w", err)
}

// pairs is the listener of those connections.
type pairs struct{ *Server }

// Accept implements net.Listener.
func (s pairs) Accept() (net.Conn, error) {
	select {
	case c := <-s.conns:
		return c, nil
	case <-s.done:
		return nil, net.ErrClosed
	}
}

// Addr implements net.Listener.
func (s pairs) Addr() net.Addr { return &net.UnixAddr{Name: "files", Net: "unix"} }

// Close implements net.Listener.
func (s pairs) Close() error {
	s.once.Do(func() { close(s.done) })
	return nil
}

// Close ends the server and all connections to it.
func (s *Server) Close() error {
	err := s.srv.Close() // and its listener
	s.wait.Wait()
	return err
}

func serve(w http.ResponseWriter, r *http.Request) {
	s, _ := r.Context().Value(folderKey{}).(Source)
	if s.Folder == nil {
		serveAsset(w, r, s)
		return
	}
	switch f, err := s.Folder.open(r.URL.Path); {
	case err == nil:
		defer f.Close()
		f.answer(w, r)
	case s.Assets != nil && errors.Is(err, fs.ErrNotExist) && !f.content.private:
		serveAsset(w, r, s)
	default:
		refuse(w, r, err)
	}
}
