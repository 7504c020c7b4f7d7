package udp

import (
	"fmt"
	"hash/fnv"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer/reuseport"
)

// drainFor is how long what may still come to the socket of a worker that has left is waited for: the kernel may have chosen it a moment before.
const drainFor = 50 * time.Millisecond

// group is the sockets that workers have on the address of a socket. A client's datagrams go to one of them.
type group struct {
	*reuseport.Group[member]
	k *socket

	// Guarded by the group's lock.
	sel     *selector // nil until a worker has a socket
	live    int       // members that get datagrams (count)
	leaving int       // members that have left and may have something in their sockets (count)
	opened  member    // the last one
}

// member is the number of a worker's socket, in the order in which they came.
type member uint64

func newGroup(k *socket) *group {
	g := &group{k: k}
	g.Group = reuseport.NewGroup(g, reuseport.Config{App: k.id.app, Key: k.id.key, Store: k.s.o.Keep, Shared: true})
	return g
}

// Own implements reuseport.Kind.
func (g *group) Own() (int, error) { return g.k.number() }

// Begin implements reuseport.Kind. The own socket was bound alone, so that no other program has the port.
func (g *group) Begin() error {
	own, err := g.k.number()
	if err != nil {
		return err
	}
	return unix.SetsockoptInt(own, unix.SOL_SOCKET, unix.SO_REUSEPORT, 1)
}

// Prepare implements reuseport.Kind.
func (g *group) Prepare(fd int) error { return wantLocal(fd) }

// Join implements reuseport.Kind. The kernel has a group from the second socket of an address on, and chooses by the program from then on; it does not
// choose the worker before steer.
func (g *group) Join(int) (reuseport.Sockets, member, error) {
	if err := g.choose(); err != nil {
		return reuseport.Sockets{}, 0, err
	}
	g.opened++
	return g.sel.socks, g.opened, nil
}

func (g *group) choose() error {
	if g.sel != nil {
		return nil
	}
	own, err := g.k.number()
	if err != nil {
		return err
	}
	sel, err := newSelector()
	if err != nil {
		return err
	}
	if err := sel.socks.Attach(own, sel.prog); err != nil {
		sel.close()
		return fmt.Errorf("%w: %w", reuseport.ErrKernel, err)
	}
	g.sel = sel
	return nil
}

// Leave implements reuseport.Kind: what the worker did not read goes to others, as soon as a target is ready. The worker gets nothing more:
// Steer comes before.
func (g *group) Leave(m *reuseport.Member[member], over func()) bool {
	if g.leaving >= reuseport.Slots || !g.k.s.start(func() {
		g.passOn(m.FD)
		over()
	}) {
		return false
	}
	g.leaving++
	return true
}

// passOn waits until a target is ready for what a worker left, and passes it on.
func (g *group) passOn(fd int) {
	p := g.k.s.o.Picker(g.k.id.app)
	for {
		changed := p.Changed()
		if p.Local(time.Now()).Ready > 0 || p.Elsewhere() {
			g.k.drain(fd)
			break
		}
		if !g.k.await(changed, nil) {
			break
		}
	}
	g.Lock()
	defer g.Unlock()
	g.leaving--
}

// HandsOver implements reuseport.Kind.
func (g *group) HandsOver() bool { return g.k.s.handsOver() }

// steer has the kernel give datagrams to the workers that are ready, each client's to one of them: to the one with the highest score for its bucket, so that a
// worker that comes or goes moves no clients but its own. name is the same for a worker and the one that takes its place; of two the later has the clients.
// Source: rendezvous hashing, Thaler and Ravishankar, IEEE/ACM ToN 1998.
func (g *group) steer(name func(worker string) (string, bool)) error {
	g.Lock()
	defer g.Unlock()
	if g.sel == nil || g.Closed {
		return nil
	}
	var o owners
	var best [buckets]uint64
	latest := make(map[string]*reuseport.Member[member])
	for id, m := range g.Members {
		if as, ready := name(id); ready && (latest[as] == nil || latest[as].State < m.State) {
			latest[as] = m
		}
	}
	for as, m := range latest {
		h := fnv.New64a()
		_, _ = h.Write([]byte(as))
		seed := h.Sum64()
		for b := range o {
			if x := mix(seed ^ uint64(b)<<32); x > best[b] {
				best[b], o[b] = x, uint32(m.Slot+1)
			}
		}
	}
	if g.live != len(latest) {
		g.live = len(latest)
		g.k.poke()
	}
	return g.sel.write(o)
}

// mix is the finalizer of SplitMix64 (Steele, Lea and Flood, OOPSLA 2014).
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// lives reports whether a worker's socket gets datagrams.
func (g *group) lives() bool {
	g.Lock()
	defer g.Unlock()
	return g.live > 0
}

// drain passes on what waits in a socket.
func (k *socket) drain(fd int) {
	dup, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return
	}
	f := os.NewFile(uintptr(dup), "datagrams")
	defer f.Close()
	c, err := net.FilePacketConn(f) // duplicates
	if err != nil {
		return
	}
	defer c.Close()
	u := c.(*net.UDPConn)
	_ = u.SetReadDeadline(time.Now().Add(drainFor))
	buf, oob := make([]byte, maxPayload), make([]byte, oobSize)
	for {
		n, m, _, client, err := u.ReadMsgUDPAddrPort(buf, oob)
		if err != nil {
			return
		}
		k.s.stats.in.Add(1)
		k.take(client, localIn(oob[:m]), buf[:n])
	}
}

// end closes what the node has of the group.
func (g *group) end() {
	g.Lock()
	defer g.Unlock()
	g.CloseLocked()
	if g.sel != nil {
		g.sel.close() // the kernel keeps what it uses
	}
}
