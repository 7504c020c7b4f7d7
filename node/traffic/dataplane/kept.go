package dataplane

import (
	"context"
	"net/url"
	"strings"
	"sync"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"

	"meshnode/balancer/relay/nonblock"
	"meshnode/balancer/tcp"
	"meshnode/node/workers/supervisor/keeper"
)

// The beginnings of the names under which the keeper keeps sockets: then the app and the listener's key.
const (
	keptListeners = "listen/" // of the data path
	keptShared    = "share/"  // that workers have in common
)

// KeptApp is the name under which the keeper knows that the app of the verb run was put on the cluster. What became of it since is the
// configuration's: a node that is started again, or from another binary, does not put it once more.
const KeptApp = "app"

// keptSockets are sockets of one kind that outlive this process.
type keptSockets struct {
	client *keeper.Client
	kind   string
	log    hclog.Logger

	mu   sync.Mutex
	left map[string]int // descriptors of a former run that nobody has taken yet, by name
	// untaken has a channel for each app with such descriptors, by its prefix. It is closed when the first is taken or dropped.
	untaken map[string]chan struct{}
}

func newKeptSockets(c *keeper.Client, kind string, all []keeper.Kept, log hclog.Logger) *keptSockets {
	k := &keptSockets{client: c, kind: kind, log: log, left: make(map[string]int), untaken: make(map[string]chan struct{})}
	for _, e := range all {
		if strings.HasPrefix(e.Name, kind) && len(e.FDs) == 1 {
			k.left[e.Name] = e.FDs[0]
			app, _, _ := strings.Cut(strings.TrimPrefix(e.Name, kind), "/")
			k.untaken[kind+app+"/"] = make(chan struct{})
		}
	}
	return k
}

// name escapes the app's, which may hold the sign that ends it.
func (k *keptSockets) name(app, key string) string { return k.kind + url.PathEscape(app) + "/" + key }

// Take implements tcp.Keep.
func (k *keptSockets) Take(app, key string) (int, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	name := k.name(app, key)
	fd, ok := k.left[name]
	delete(k.left, name)
	k.endWait(k.name(app, ""))
	return fd, ok
}

// hasPort reports whether a listener's socket waits to be taken, and is bound to the port.
func (k *keptSockets) hasPort(l listenKey, port int) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.left) == 0 {
		return false
	}
	fd, ok := k.left[k.name(l.app, l.key)]
	return ok && int(nonblock.LocalAddr(fd).Port()) == port
}

// dropOne closes a listener's socket, if that waits to be taken.
func (k *keptSockets) dropOne(l listenKey) {
	k.mu.Lock()
	defer k.mu.Unlock()
	name := k.name(l.app, l.key)
	fd, ok := k.left[name]
	if ok {
		unix.Close(fd)
		_ = k.client.Drop(name) // a keeper that is gone keeps nothing
		delete(k.left, name)
		k.endWait(k.name(l.app, ""))
	}
}

// awaitTaken waits until this process has opened a socket of an app, if the former run had one.
func (k *keptSockets) awaitTaken(ctx context.Context, app string) {
	k.mu.Lock()
	taken, waits := k.untaken[k.name(app, "")]
	k.mu.Unlock()
	if waits {
		select {
		case <-taken:
		case <-ctx.Done():
		}
	}
}

// endWait lets the callers of awaitTaken go on. The lock is held.
func (k *keptSockets) endWait(prefix string) {
	if taken, waits := k.untaken[prefix]; waits {
		close(taken)
		delete(k.untaken, prefix)
	}
}

// Hold implements tcp.Keep.
func (k *keptSockets) Hold(app, key string, fd int) {
	if err := k.client.Hold(k.name(app, key), nil, fd); err != nil {
		k.log.Warn("a listening socket would not outlive this process", "app", app, "err", err)
	}
}

// Drop implements tcp.Keep.
func (k *keptSockets) Drop(app, key string) { _ = k.client.Drop(k.name(app, key)) } // a keeper that is gone keeps nothing

// dropLeft closes the sockets that nobody wants any more: the configuration changed while no node ran here.
func (k *keptSockets) dropLeft() {
	k.mu.Lock()
	defer k.mu.Unlock()
	for name, fd := range k.left {
		unix.Close(fd)
		_ = k.client.Drop(name)
		delete(k.left, name)
	}
	for prefix := range k.untaken {
		k.endWait(prefix)
	}
}

var _ tcp.Keep = (*keptSockets)(nil)
