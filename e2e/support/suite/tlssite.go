package suite

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/sys/unix"

	"meshnode/e2e/lab"
)

// TLSSite is the app shop. Only the first server has workers, so requests to other servers are forwarded.
type TLSSite struct {
	Lab   *lab.Lab
	Nodes []*lab.Node
	Dir   string
	roots *x509.CertPool
}

// NewTLSCluster starts the servers, with a certificate for the site.
func NewTLSCluster(t *testing.T, l *lab.Lab) TLSSite {
	t.Helper()
	lab.NeedNode(t)
	if !l.Spaces() {
		t.Skip("port 443 needs network namespaces")
	}
	s := TLSSite{Lab: l, Nodes: l.Cluster("-http", "0.0.0.0:7947"), Dir: t.TempDir()}
	s.roots = lab.SelfSigned(t, s.Dir, "shop.test")
	s.Nodes[0].Must("cert", "import", filepath.Join(s.Dir, "cert.pem"), filepath.Join(s.Dir, "key.pem"))
	return s
}

// NewTLSSite starts the servers and the app.
func NewTLSSite(t *testing.T, l *lab.Lab, app string, flags ...string) TLSSite {
	t.Helper()
	s := NewTLSCluster(t, l)
	args := []string{"-n", "shop", "-i", "2", "-on-node", "h1", "-host", "shop.test", "-tls", "manual"}
	for _, n := range s.Nodes {
		args = append(args, "-host", n.IP)
	}
	s.Nodes[0].Must("start", slices.Concat(args, flags, []string{lab.App(t, app)})...)
	return s
}

// Client returns a client that trusts the certificate of the site.
func (s TLSSite) Client() *http.Client {
	c := s.Lab.Client(false)
	c.Transport.(*http.Transport).TLSClientConfig = &tls.Config{RootCAs: s.roots, ServerName: "shop.test"}
	return c
}

// FloodStep writes the frames for one stream ID.
type FloodStep func(f *http2.Framer, id uint32) error

// flood sends frames until the server closes the connection.
func (s TLSSite) flood(step FloodStep) error {
	raw, err := s.Lab.Dial(s.Nodes[0].IP+":443", time.Now().Add(20*time.Second))
	if err != nil {
		return err
	}
	defer raw.Close()
	// A small buffer keeps this process from using the CPU for frames that never leave it.
	err = errors.Join(raw.SetDeadline(time.Now().Add(20*time.Second)), raw.(*net.TCPConn).SetWriteBuffer(32<<10))
	w := bufio.NewWriterSize(tls.Client(raw, &tls.Config{RootCAs: s.roots, ServerName: "shop.test", NextProtos: []string{"h2"}}), 16<<10)
	_, _ = w.WriteString(http2.ClientPreface) // it stays in the buffer
	f := http2.NewFramer(w, nil)
	err = errors.Join(err, f.WriteSettings())
	for id := uint32(1); err == nil; id += 2 {
		err = step(f, id)
	}
	if errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) {
		return nil
	}
	return err
}

// WhileFlooded calls f while four clients flood the site. The clients reconnect whenever the server cuts them off; the result is the number
// of closed connections.
func (s TLSSite) WhileFlooded(t *testing.T, step FloodStep, f func()) int64 {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	var floods sync.WaitGroup
	var closed atomic.Int64
	for range 4 {
		floods.Go(func() {
			// A real flood comes from another machine. These clients take only the CPU time that the others leave.
			runtime.LockOSThread() // the thread ends with the goroutine
			if err := unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_IDLE}, 0); err != nil {
				t.Error(err)
			}
			for ; ctx.Err() == nil; closed.Add(1) {
				if err := s.flood(step); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	f()
	stop()
	floods.Wait()
	return closed.Load()
}
