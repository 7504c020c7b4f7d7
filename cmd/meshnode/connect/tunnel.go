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

// Tunnel carries all connections of one command through one ssh, so that it logs in, and asks for a passphrase, only once. It needs Close.
type Tunnel struct {
	cluster   string // for errors
	addresses []string
	environ   []string
	notices   io.Writer
	life      context.Context // a Dialer's own context ends with its request
	end       context.CancelFunc
	processes sync.WaitGroup

	mu      sync.Mutex // is held during a login, and guards session
	session *yamux.Session
}

// NewTunnel returns a tunnel to the first of the servers whose node answers. notices gets what ssh prints during a login that takes long.
func NewTunnel(cluster string, addresses, environ []string, notices io.Writer) *Tunnel {
	t := &Tunnel{cluster: cluster, addresses: addresses, environ: environ, notices: notices}
	t.life, t.end = context.WithCancel(context.Background())
	return t
}

// Dial is a Dialer. It logs in if no ssh is running.
func (t *Tunnel) Dial(context.Context) (net.Conn, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.session != nil {
		if stream, err := t.session.Open(); err == nil {
			return stream, nil
		}
	}
	session, err := tryInOrder(t.life, t.cluster, t.addresses, t.logIn)
	if t.session = session; err != nil {
		return nil, err
	}
	return session.Open()
}

// Close ends ssh, and waits for that.
func (t *Tunnel) Close() {
	t.end()
	t.mu.Lock() // no login begins after this
	defer t.mu.Unlock()
	t.processes.Wait()
}

func (t *Tunnel) logIn(addr string) (*yamux.Session, error) {
	to, err := ParseSSHAddress(addr)
	if err != nil {
		return nil, err
	}
	l, err := StartLogin(t.life, LoginOptions{To: to, Command: to.relayCommand(), Environ: t.environ, Notices: t.notices,
		HasAlternative: len(t.addresses) > 1})
	if err != nil {
		return nil, err
	}
	if err := l.AwaitRelay(); err != nil {
		return nil, explainMissingRelay(err)
	}
	t.processes.Go(func() {
		select {
		case <-l.session.CloseChan(): // all of its output has been read
		case <-t.life.Done():
		}
		l.Close()
	})
	return l.session, nil
}

func explainMissingRelay(err error) error {
	const notFound = 127
	switch failed, ok := errors.AsType[*loginError](err); {
	case !ok:
	case strings.Contains(failed.errors, `there is no verb "`+RelayVerb):
		return errors.New("it runs an older version of meshnode, which cannot be reached by SSH; run: meshnode server upgrade")
	case failed.code == notFound && !strings.Contains(failed.errors, "meshnode: this user"):
		return errors.New("meshnode is not in the PATH of a command run by SSH; install it: meshnode server add")
	}
	return err
}
