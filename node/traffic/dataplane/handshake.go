package dataplane

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer/relay"
	"meshnode/balancer/shares"
	"meshnode/balancer/tcp"
	"meshnode/balancer/web"
	"meshnode/store/spec"
)

// TLS holds the callbacks that terminate TLS for sites.
type TLS struct {
	// Handshake performs the server side of a TLS handshake. On error, the caller must close raw.
	Handshake func(ctx context.Context, raw *net.TCPConn) (net.Conn, error)
	// ServerName extracts the SNI host from a client's first bytes. complete is false if more bytes are needed.
	ServerName     func(hello []byte) (host string, complete bool)
	HasCertificate func(host string) bool
	// CanCertify reports whether the cluster's certificate authority issues certificates for such a name.
	CanCertify func(c *spec.Cluster, host string) bool
	// VerifyClientCert is web.Options.VerifyCert.
	VerifyClientCert func(chain [][]byte, caPEM string) (cert string, ok bool)
	// Challenge returns the response to a certificate authority's HTTP challenge.
	Challenge func(host, path string) (response string, ok bool)
}

const (
	handshakeTimeout = 10 * time.Second
	maxHandshakes    = 1024 // concurrent
	// staleHandshakeAge is more than a slow network and a busy CPU need. In a full table, an older handshake yields to any newcomer.
	staleHandshakeAge = 3 * time.Second

	maxClientHelloBytes = 16 << 10
)

type tlsConn interface {
	ServerName() string
	ClientCerts() [][]byte
}

// handshakeGroup limits and tracks the TLS handshakes in progress.
type handshakeGroup struct {
	ctx    context.Context
	cancel context.CancelFunc
	shares shares.Table
	// unclassified counts the clients that may still turn out to be for a passthrough app, which terminates TLS itself.
	unclassified atomic.Int64

	mu     sync.Mutex // guards closed, and orders wg.Go before wg.Wait
	closed bool
	wg     sync.WaitGroup
}

func (g *handshakeGroup) init() {
	g.ctx, g.cancel = context.WithCancel(context.Background())
	g.shares.StaleAfter = staleHandshakeAge
}

func (g *handshakeGroup) cancelAndWait() {
	g.cancel()
	g.mu.Lock()
	g.closed = true
	g.mu.Unlock()
	g.wg.Wait()
}

// classifyTimeout is how long an upgrade waits for clients to send their SNI host. New clients of all sites wait meanwhile.
const classifyTimeout = time.Second

func (g *handshakeGroup) awaitClassified() {
	ticker := time.NewTicker(time.Millisecond)
	defer ticker.Stop()
	for deadline := time.Now().Add(classifyTimeout); g.unclassified.Load() > 0 && time.Now().Before(deadline); {
		<-ticker.C
	}
}

// tryGo runs f in a goroutine. Its context ends at the timeout or by an eviction. It returns false if the group is full or closed.
func (g *handshakeGroup) tryGo(client netip.Addr, f func(context.Context)) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed {
		return false
	}
	ctx, cancel := context.WithTimeout(g.ctx, handshakeTimeout)
	var share shares.Entry
	if !g.shares.Admit(&share, client, maxHandshakes, cancel) {
		cancel()
		return false
	}
	g.wg.Go(func() {
		defer cancel()
		defer g.shares.Remove(&share)
		f(ctx)
	})
	return true
}

// serveTLS handles an HTTPS client in the background. accepted.Over must be called once the client's socket is closed.
func (h *httpProxy) serveTLS(accepted tcp.HTTPClient) {
	h.handshakes.unclassified.Add(1)
	if !h.handshakes.tryGo(accepted.Client.Addr(), func(ctx context.Context) {
		if !h.handshakeAndServe(ctx, accepted) {
			accepted.OnClose()
		}
	}) {
		h.handshakes.unclassified.Add(-1)
		unix.Close(accepted.FD)
		accepted.OnClose()
	}
}

// handshakeAndServe hands a client to a passthrough app or, after the handshake, to the HTTP engine. It reports success.
func (h *httpProxy) handshakeAndServe(ctx context.Context, accepted tcp.HTTPClient) bool {
	client, release := accepted.Client, accepted.OnClose
	f := os.NewFile(uintptr(accepted.FD), "client")
	raw, err := net.FileConn(f) // duplicates the descriptor
	if err == nil {
		reportDescriptor(raw.(*net.TCPConn), accepted.OnMoved)
	}
	f.Close()
	passed := err == nil && len(*h.sites.passthrough.Load()) > 0 && h.tryPassthrough(ctx, raw.(*net.TCPConn), client, release)
	if h.handshakes.unclassified.Add(-1); passed || err != nil {
		return passed
	}
	c, err := h.tls.Handshake(ctx, raw.(*net.TCPConn))
	if err != nil {
		h.log.Debug("a client's TLS handshake failed", "addr", client, "err", err)
		raw.Close()
		return false
	}
	incoming := web.Incoming{Client: client, Local: accepted.Local, Secure: true, OnClose: release}
	if t, ok := c.(tlsConn); ok {
		incoming.ServerName, incoming.ClientCerts = t.ServerName(), t.ClientCerts()
	}
	if incoming.Side, err = relay.SideOf(c); err != nil {
		c.Close()
		return false
	}
	accepted.OnMoved(incoming.Side.FD)
	h.engine.Serve(incoming)
	return true
}

func reportDescriptor(c *net.TCPConn, onMoved func(fd int)) {
	sys, err := c.SyscallConn()
	if err == nil {
		_ = sys.Control(func(fd uintptr) { onMoved(int(fd)) }) // fails only for a closed connection
	}
}

// tryPassthrough hands the unread connection to the app that terminates TLS itself for the requested host, if there is such an app.
func (h *httpProxy) tryPassthrough(ctx context.Context, raw *net.TCPConn, client netip.AddrPort, release func()) bool {
	app, ok := h.findPassthroughApp(h.peekServerName(ctx, raw))
	if !ok {
		return false
	}
	h.plane.kept[0].awaitTaken(ctx, app) // after an upgrade, wait until the app's inherited listener is open again
	fd := -1
	sys, err := raw.SyscallConn()
	if err == nil {
		err = errors.Join(sys.Control(func(rawFD uintptr) { fd, err = unix.FcntlInt(rawFD, unix.F_DUPFD_CLOEXEC, 0) }), err)
	}
	raw.Close()
	release() // from here on, the connection counts towards the app
	if err == nil {
		key, ok := h.routes.findSiteListener(web.Endpoint{App: app})
		if !ok { // the configuration may be newer than the records
			h.routes.syncPort(allPorts, false)
			key, _ = h.routes.findSiteListener(web.Endpoint{App: app})
		}
		h.Proxy.ServeConn(app, key, fd, client)
	}
	return true
}

func (h *httpProxy) peekServerName(ctx context.Context, raw *net.TCPConn) (host string) {
	sys, err := raw.SyscallConn()
	if err != nil {
		return ""
	}
	defer context.AfterFunc(ctx, func() { _ = raw.SetReadDeadline(time.Now()) })()
	hello := make([]byte, maxClientHelloBytes)
	_ = sys.Read(func(fd uintptr) (done bool) { // the handshake will hit the same error
		n, _, err := unix.Recvfrom(int(fd), hello, unix.MSG_PEEK|unix.MSG_DONTWAIT)
		if errors.Is(err, unix.EAGAIN) {
			return false
		}
		if err == nil && n > 0 {
			host, done = h.tls.ServerName(hello[:n])
		}
		return done ||
			err != nil ||
			n == 0 ||
			n == len(hello)
	})
	return host
}

// httpsPort returns the port on which host is served over TLS, or 0 if there is none yet.
func (h *httpProxy) httpsPort(host string) int {
	if _, passthrough := h.findPassthroughApp(host); !passthrough && !h.tls.HasCertificate(host) {
		return 0
	}
	n, _ := strconv.Atoi(h.cluster.State().Setting(spec.SettingHTTPSPort)) // already validated
	return n
}
