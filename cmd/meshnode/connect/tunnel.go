package connect

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"

	"github.com/hashicorp/yamux"
)

// Tunnel multiplexes a command's connections over one ssh process, so the user authenticates only once. The caller must call Close.
type Tunnel struct {
	cluster   string // name used in errors
	addresses []string
	environ   []string
	notices   io.Writer
	ctx       context.Context // outlives the per-request context passed to Dial
	cancel    context.CancelFunc
	processes sync.WaitGroup

	mu      sync.Mutex // guards session; held during a login
	session *yamux.Session
}

// NewTunnel returns a tunnel to the first server whose node responds. notices receives ssh's stderr if a login is slow.
func NewTunnel(cluster string, addresses, environ []string, notices io.Writer) *Tunnel {
	t := &Tunnel{cluster: cluster, addresses: addresses, environ: environ, notices: notices}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// Dial implements Dialer. It starts ssh if necessary.
func (t *Tunnel) Dial(context.Context) (net.Conn, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.session != nil {
		if stream, err := t.session.Open(); err == nil {
			return stream, nil
		}
	}
	session, err := tryInOrder(t.ctx, t.cluster, t.addresses, t.openSession)
	if t.session = session; err != nil {
		return nil, err
	}
	return session.Open()
}

// Close terminates ssh and waits for it to exit.
func (t *Tunnel) Close() {
	t.cancel()
	t.mu.Lock() // no login begins after this
	defer t.mu.Unlock()
	t.processes.Wait()
}

func (t *Tunnel) openSession(addr string) (*yamux.Session, error) {
	to, err := ParseSSHAddress(addr)
	if err != nil {
		return nil, err
	}
	l, err := StartLogin(t.ctx, LoginOptions{To: to, Command: to.relayCommand(), Environ: t.environ, Notices: t.notices,
		HasAlternative: len(t.addresses) > 1})
	if err != nil {
		return nil, err
	}
	if err := l.AwaitRelay(); err != nil {
		return nil, explainMissingRelay(err)
	}
	t.processes.Go(func() {
		select {
		case <-l.session.CloseChan(): // ssh's output has been fully read
		case <-t.ctx.Done():
		}
		l.Close()
	})
	return l.session, nil
}

// explainMissingRelay recognizes an old or absent meshnode. "meshnode: this user" begins a permission error, so meshnode did run.
func explainMissingRelay(err error) error {
	const exitNotFound = 127
	switch loginErr, ok := errors.AsType[*loginError](err); {
	case !ok:
	case strings.Contains(loginErr.stderr, `there is no verb "`+RelayCommand):
		return errors.New("it runs an older version of meshnode, which cannot be reached by SSH; run: meshnode server upgrade")
	case loginErr.code == exitNotFound && !strings.Contains(loginErr.stderr, "meshnode: this user"):
		return errors.New("meshnode is not in the PATH of a command run by SSH; install it: meshnode server add")
	}
	return err
}
