package connect

import (
	"context"
	"errors"
	"io"
	"net"
	"reflect"
	"strings"
	"sync"

	"meshnode/node/portable/api"
)

// TunnelOptions configures NewTunnel.
type TunnelOptions struct {
	Name    string // of the context; empty for a bare address
	Context Context
	// Store, if set, gets what the tunnel learns of the cluster. Without it, the tunnel uses only the given addresses.
	Store   *ContextStore
	Environ []string
	Notices io.Writer // receives ssh's stderr if a login is slow
}

// Tunnel leads all of a command's connections to one server of a context, so the user authenticates only once. If that server fails, it
// chooses another. The caller must call Close.
type Tunnel struct {
	ctx     context.Context // outlives the per-request context passed to Dial
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu   sync.Mutex // guards all below; held during a login
	opts TunnelOptions
	link *link
}

// NewTunnel returns a tunnel that has not connected yet.
func NewTunnel(opts TunnelOptions) *Tunnel {
	if opts.Store == nil {
		opts.Context.Found, opts.Context.Gone = nil, nil
	}
	t := &Tunnel{opts: opts}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// Dial implements Dialer.
func (t *Tunnel) Dial(ctx context.Context) (net.Conn, error) {
	l, err := t.ensureLink(nil)
	if err != nil {
		return nil, err
	}
	conn, err := l.dial(ctx)
	if err == nil || ctx.Err() != nil {
		return conn, err
	}
	l, err = t.ensureLink(l)
	if err != nil {
		return nil, err
	}
	return l.dial(ctx)
}

func (t *Tunnel) ensureLink(broken *link) (_ *link, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if (t.link != nil && t.link != broken) || t.ctx.Err() != nil {
		return t.link, t.ctx.Err()
	}
	opts := t.opts
	open := func(ctx context.Context, l *link) error { return opts.openLink(ctx, l, &t.running) }
	t.link, err = (&chooser{name: opts.Name, saved: opts.Context, open: open, running: &t.running}).choose(t.ctx)
	if err != nil || opts.Store == nil {
		return t.link, err
	}
	t.opts.Context = opts.Context.learn(t.link.addr, t.link.identity, t.link.took)
	stored, _ := opts.Store.LoadContext(opts.Name) // another command may have changed or deleted it
	if reflect.DeepEqual(stored, opts.Context) && !reflect.DeepEqual(stored, t.opts.Context) {
		_ = opts.Store.SaveContext(opts.Name, t.opts.Context) // a read-only context learns again each time
	}
	return t.link, nil
}

// Disconnect gives up the current server, so that the next Dial chooses anew. Dial alone notices only a server that refuses it.
func (t *Tunnel) Disconnect() {
	if !t.mu.TryLock() { // a new login is under way, for which the user may be typing a password
		return
	}
	defer t.mu.Unlock()
	if t.link != nil {
		t.link.close()
	}
	t.link = nil
}

// Close terminates ssh and waits for it to exit.
func (t *Tunnel) Close() {
	t.cancel()
	t.mu.Lock() // no login begins after this
	defer t.mu.Unlock()
	t.running.Wait()
}

func (o TunnelOptions) openLink(ctx context.Context, l *link, running *sync.WaitGroup) (err error) {
	if IsSSH(l.addr) {
		l.dial, err = o.logIn(ctx, l, running)
	} else {
		l.dial, err = o.dialDirectly(l.addr)
	}
	if err != nil || o.Name == "" {
		return err
	}
	client := api.NewClient(l.dial)
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, 2*perServerTimeout)
	defer cancel()
	l.identity, err = api.Ask(ctx, client, api.OpIdentify, api.None{})
	if api.CodeOf(err) == api.CodeForbidden { // the command gets the same refusal, with its exit code and audit entry
		l.identity.Cluster, err = o.Context.Cluster, nil
	}
	dialErr, isDialErr := errors.AsType[*DialError](err)
	if isDialErr {
		return dialErr.Err
	}
	return err
}

func (o TunnelOptions) dialDirectly(addr string) (Dialer, error) {
	dial, err := DialWithCertificate([]byte(o.Context.Certificate), addr)
	return func(ctx context.Context) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, perServerTimeout)
		defer cancel()
		conn, err := dial(ctx)
		if err != nil {
			return nil, &DialError{Remote: true, Path: addr, Err: err}
		}
		return conn, nil
	}, err
}

func (o TunnelOptions) logIn(ctx context.Context, to *link, running *sync.WaitGroup) (Dialer, error) {
	addr, err := ParseSSHAddress(to.addr)
	if err != nil {
		return nil, err
	}
	l, err := StartLogin(ctx, LoginOptions{To: addr, Command: addr.relayCommand(), Environ: o.Environ, Notices: o.Notices,
		HasAlternative: len(o.Context.listInOrder()) > 1, NoPrompt: !to.mayPrompt})
	if err != nil {
		return nil, err
	}
	if err := l.AwaitRelay(); err != nil {
		return nil, explainMissingRelay(err)
	}
	running.Go(func() {
		select {
		case <-l.session.CloseChan(): // ssh's output has been fully read
		case <-ctx.Done():
		}
		l.Close()
	})
	return func(context.Context) (net.Conn, error) { return l.OpenStream() }, nil
}

// needsPrompt reports whether ssh has failed where it would have asked for a password, or about a host's key.
func needsPrompt(err error) bool {
	return strings.Contains(err.Error(), "Permission denied") || strings.Contains(err.Error(), "Host key verification failed")
}

// explainMissingRelay recognizes an old or absent meshnode. "meshnode: this user" begins a permission error, so meshnode did run.
func explainMissingRelay(err error) error {
	const exitNotFound = 127
	switch loginErr, ok := errors.AsType[*loginError](err); {
	case !ok:
	case strings.Contains(loginErr.stderr, `there is no verb "`+RelayCommand):
		return api.TooOldError("it")
	case loginErr.code == exitNotFound && !strings.Contains(loginErr.stderr, "meshnode: this user"):
		return errors.New("meshnode is not in the PATH of a command run by SSH; install it: meshnode server add")
	}
	return err
}
