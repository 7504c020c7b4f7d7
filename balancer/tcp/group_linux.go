package tcp

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"meshnode/balancer"
	"meshnode/balancer/reuseport"
)

// driftWindow is how long a worker must have been credited with connections that never came before they are forgotten: handshakes that were
// given up, and what this node took from its socket.
const driftWindow = time.Second

// group is all listening sockets of one listener: the node's own, and one for each worker that accepts by itself. Its lock is taken before the
// server's.
type group struct {
	*reuseport.Group[member]
	l   *listener
	sel *selector // nil until a worker has a socket; guarded by the group's lock
}

// member is what is noted of a worker's socket.
type member struct {
	rescue *listener // accepts in the worker's place, nil while the worker does
	heard  bool      // the worker has said that it accepts
	held   bool      // the worker wants no more than it has
	base   uint64    // what the slot was given before this worker, less what the worker had taken before this node
	taken  uint64    // as the worker reported last
	waits  int       // until it accepted, at that time (count)
	drift  int64     // given, and neither taken nor waiting
	low    int64     // the least of that in the window
	since  time.Time // of the window
}

func newGroup(l *listener) *group {
	g := &group{l: l}
	g.Group = reuseport.NewGroup(g, reuseport.Config{App: l.app, Key: l.key, Store: l.s.o.Keep})
	return g
}

// Own implements reuseport.Kind.
func (g *group) Own() (int, error) { return g.l.number(), nil }

// Begin implements reuseport.Kind: it makes the kernel choose among the sockets of this listener, so far one.
func (g *group) Begin() error {
	if g.sel != nil {
		return nil
	}
	sel, err := newSelector()
	if err != nil {
		return err
	}
	if err := g.found(sel); err != nil {
		return errors.Join(fmt.Errorf("have the kernel choose among the sockets of %s: %w", g.l.bound, err), sel.close())
	}
	g.sel = sel
	return nil
}

// found makes the own socket one of a group. It was bound alone, so that nobody else has the port; the kernel has a group from the second
// socket on, which is closed again.
func (g *group) found(sel *selector) error {
	own := g.l.number()
	if err := unix.SetsockoptInt(own, unix.SOL_SOCKET, unix.SO_REUSEPORT, 1); err != nil {
		return err
	}
	fd, err := g.OpenSibling()
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if err := sel.socks.Attach(own, sel.prog); err != nil {
		return err
	}
	if r := g.accept(fd); r != nil {
		r.stop()
	}
	return nil
}

// Prepare implements reuseport.Kind.
func (g *group) Prepare(fd int) error {
	return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
}

// Join implements reuseport.Kind. The kernel does not choose the worker before its first report (hear).
func (g *group) Join(slot int) (reuseport.Sockets, member, error) {
	given, err := g.sel.assigned()
	return g.sel.socks, member{base: given[slot]}, err
}

// Leave implements reuseport.Kind: the node accepts what waits. The kernel moves handshakes that are under way to the node's own socket.
func (g *group) Leave(m *reuseport.Member[member], over func()) bool {
	t := g.sel.wrote
	t.Slots[m.Slot].Base = shut
	if err := g.sel.write(t); err != nil {
		g.l.s.log.Warn("the kernel's choice of workers is out of date", "app", g.l.app, "err", err)
	}
	r := m.State.rescue
	if r == nil {
		r = g.accept(m.FD)
	}
	if r == nil {
		return false
	}
	r.stop()
	return g.l.s.start(func() {
		<-r.done
		over()
	})
}

// HandsOver implements reuseport.Kind.
func (g *group) HandsOver() bool { return g.l.left.Load() }

// hear takes in how many connections a worker has accepted here in its life.
func (g *group) hear(worker string, taken uint64, held bool, now time.Time) {
	g.Lock()
	defer g.Unlock()
	w := g.Members[worker]
	if w == nil {
		return
	}
	m := &w.State
	given, err := g.sel.assigned()
	if err != nil {
		return
	}
	if !m.heard {
		m.heard, m.since, m.low = true, now, math.MaxInt64
		m.base -= taken
	}
	m.taken, m.held = taken, held
	m.waits = int(backlog(w.FD))
	over := m.over(given[w.Slot]) - int64(m.waits)
	m.low = min(m.low, over)
	switch {
	case over < 0:
		m.drift += over // it took what it was not credited with
		m.low, m.since = math.MaxInt64, now
	case now.Sub(m.since) >= driftWindow:
		m.drift += m.low
		m.low, m.since = math.MaxInt64, now
	}
}

// backlog is the number of connections that wait in a listening socket.
func backlog(fd int) uint32 {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return 0
	}
	return info.Unacked // for a listening socket: the length of its accept queue
}

// credit tells the balancer what the kernel has given to workers since their reports.
func (g *group) credit(to *balancer.Picker) {
	g.Lock()
	defer g.Unlock()
	if len(g.Members) == 0 {
		return
	}
	given, err := g.sel.assigned()
	if err != nil {
		return // it is as old as the last report
	}
	for id, m := range g.Members {
		to.SetComing(id, max(int(m.State.over(given[m.Slot])), 0), m.State.waits, time.Now())
	}
}

// over is what a worker has not reported of what its slot was given.
func (m *member) over(given uint64) int64 { return int64(given-m.base-m.taken) - m.drift }

// steer has the kernel give the next room connections to the workers that may be chosen, by what is open on them, and those beyond to the node.
// For a worker that may not be chosen the node accepts what waits.
func (g *group) steer(room int, ready func(worker string) bool, open func(worker string) int) error {
	g.Lock()
	defer g.Unlock()
	if g.sel == nil || g.Closed {
		return nil
	}
	t := selectorTable{}
	for i := range t.Slots {
		t.Slots[i] = selectorSlot{shut, uint32(i)}
	}
	for _, m := range g.Members {
		if m.State.held {
			room = min(room, 0)
		}
	}
	var loads []int
	for id, w := range g.Members {
		t.N = max(t.N, uint32(w.Slot+1))
		well, m := room != balancer.Overloaded && ready(id), &w.State
		if well && m.heard {
			n := open(id)
			loads = append(loads, n)
			// load + given - base - taken - drift: the kernel adds what is given
			t.Slots[w.Slot].Base = int32(uint32(int64(n) - int64(m.base+m.taken) - m.drift))
		}
		m.mind(g, w.FD, well)
	}
	t.Limit = level(loads, room)
	return g.sel.write(t)
}

// level is the load up to which workers with these loads take room more, the least loaded first.
func level(loads []int, room int) int32 {
	if room <= 0 || len(loads) == 0 {
		return math.MinInt32
	}
	if room >= balancer.Unbounded {
		return math.MaxInt32
	}
	slices.Sort(loads)
	for i, n := range loads {
		next := math.MaxInt32
		if i+1 < len(loads) {
			next = loads[i+1]
		}
		if full := (next - n) * (i + 1); room > full {
			room -= full
			continue
		}
		return int32(n + (room+i)/(i+1))
	}
	return math.MaxInt32
}

// mind has the node accept from the socket of a worker that does not, or not any more.
func (m *member) mind(g *group, fd int, well bool) {
	switch {
	case well && m.rescue != nil:
		m.rescue.leave()
		m.rescue = nil
	case !well && m.rescue == nil:
		m.rescue = g.accept(fd) // if no descriptor is free, it is tried again with the next report
	}
}

// accept has the node accept from a socket beside whoever else does. It returns nil if it cannot.
func (g *group) accept(fd int) *listener {
	f, err := dupFile(fd)
	if err != nil {
		return nil
	}
	r, err := newListener(g.l.s, listenerID{g.l.app, g.l.key}, f, g.l.bound)
	if err != nil {
		return nil // and f is closed
	}
	r.home.Store(g.l.home.Load())
	if !g.l.s.start(r.accept) {
		f.Close()
		return nil
	}
	return r
}

// end closes what the node has of the group. Where a successor goes on, what outlives the node stays kept.
func (g *group) end() {
	g.Lock()
	defer g.Unlock()
	for _, m := range g.Members {
		if m.State.rescue != nil {
			m.State.rescue.leave()
		}
	}
	g.CloseLocked()
	if g.sel != nil {
		_ = g.sel.close() // the kernel keeps what it uses
	}
}

// fadeTime is how long a listener that fades still takes the connections whose handshakes have begun.
const fadeTime = 100 * time.Millisecond

// fade stops so that no connection which the client takes for open is lost: new ones are refused from here on, as if the socket was closed, and
// those whose handshakes are under way come in for a while yet, and are served. Where the kernel cannot tell the two apart, it is closed at once.
// It reports whether the kernel refuses new connections already.
func (l *listener) fade() (isRefusing bool) {
	if l.group == nil || l.group.refuse() != nil {
		l.stop()
		return false
	}
	time.AfterFunc(fadeTime, l.stop)
	return true
}

var errNoGroup = errors.New("the kernel does not choose among sockets here")

// refuse has the kernel refuse new connections.
func (g *group) refuse() error {
	g.Lock()
	defer g.Unlock()
	if g.sel == nil || g.Closed {
		return errNoGroup
	}
	prog, err := refusal()
	if err != nil {
		return err
	}
	defer prog.Close() // the kernel keeps what it uses
	return unix.SetsockoptInt(g.l.number(), unix.SOL_SOCKET, unix.SO_ATTACH_REUSEPORT_EBPF, prog.FD())
}

// refusal is the choice of nobody. What waited in a socket that was closed still moves.
func refusal() (*ebpf.Program, error) {
	return ebpf.NewProgram(&ebpf.ProgramSpec{Name: "meshnode_refuse", Type: ebpf.SkReuseport, AttachType: ebpf.AttachSkReuseportSelectOrMigrate, License: "none",
		Instructions: asm.Instructions{
			asm.LoadMem(asm.R2, asm.R1, mdMigrating, asm.DWord),
			asm.Mov.Imm(asm.R0, 0), // SK_DROP
			asm.JEq.Imm(asm.R2, 0, "out"),
			asm.Mov.Imm(asm.R0, 1), // SK_PASS
			asm.Return().WithSymbol("out"),
		}})
}
