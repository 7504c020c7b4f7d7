package tcp

import (
	"maps"
	"slices"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// fakeKeeper holds sockets across node restarts, as the keeper (the node's parent process) does.
type fakeKeeper struct {
	mu  sync.Mutex // guards fds
	fds map[string]int
}

func (k *fakeKeeper) Take(app, key string) (int, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	fd, ok := k.fds[app+"/"+key]
	if ok {
		fd, _ = unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	}
	return fd, ok
}

func (k *fakeKeeper) Hold(app, key string, fd int) {
	k.Drop(app, key)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.fds[app+"/"+key], _ = unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
}

func (k *fakeKeeper) Drop(app, key string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if fd, ok := k.fds[app+"/"+key]; ok {
		unix.Close(fd)
		delete(k.fds, app+"/"+key)
	}
}

func (k *fakeKeeper) names() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Sorted(maps.Keys(k.fds))
}

// A worker keeps its own listening socket under the next node, unless that node distributes all connections itself.
func TestOwnListenersOutliveTheNode(t *testing.T) {
	for name, direct := range map[string]bool{"by itself": true, "one by one": false} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t)
			k := &fakeKeeper{fds: make(map[string]int)}
			n := b.node("one", Options{Direct: true, Keep: k})
			x := n.sharing("x")
			x.accept()
			n.ready(x)
			x.report()
			n.names(3)
			n.srv.LetGo()
			next := New(Options{Relay: testRelay(t), Balancer: n.bal, Logger: n.srv.log, DialPeer: b.dial, Keep: k, Direct: direct})
			defer next.Close()
			if bound, err := next.Listeners.Listen(app, key, "tcp", n.addr); err != nil || bound.String() != n.addr {
				t.Fatal(bound, err)
			}
			if next.Rejoin(app, key, "x") != direct || next.Listeners.Shares(app, "x") != direct {
				t.Errorf("the worker has its socket: %v", next.Listeners.Shares(app, "x"))
			}
			if names := k.names(); slices.Contains(names, app+"/"+key+" x") != direct {
				t.Errorf("kept: %v", names)
			}
			if !direct {
				x.ln.Close()
			}
			next.Workers.Set("x", x)
			next.Listeners.Heard(app, "x", Accepts{Taken: map[string]uint64{key: x.taken.Load()}})
			next.Listeners.Steer(app)
			if got := n.names(5); got["x"] != 5 {
				t.Errorf("served by %v", got)
			}
			if !direct { // a client can have its answer before the worker confirms the offer, and Close does not wait for that
				n.await("the worker to confirm all offers", func() bool { return next.Stats().HandedOff == 5 })
			}
			if took := x.taken.Load(); direct != (took == 8) {
				t.Errorf("it accepted %d by itself", took)
			}
			x.ln.Close()
			next.Listeners.Unshare(app, key, "x")
			next.Listeners.Unlisten(app, key)
			n.await("nothing to be kept", func() bool { return len(k.names()) == 0 })
		})
	}
}
