package reuseport

import (
	"errors"
	"fmt"
	"math"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// SocketStore keeps sockets open while this process restarts. Incoming traffic queues in them meanwhile.
type SocketStore interface {
	// Take returns the socket stored under app and key, if any. The caller owns fd.
	Take(app, key string) (fd int, ok bool)
	// Hold keeps a duplicate of a socket.
	Hold(app, key string, fd int)
	// Drop closes the duplicate.
	Drop(app, key string)
}

// Kind implements the differences between TCP and UDP groups. M is its per-member state. All methods are called with the group locked.
type Kind[M any] interface {
	// Own returns the node's own socket on the address.
	Own() (fd int, err error)
	// Begin is called before a worker's socket is opened or taken over.
	Begin() error
	// Prepare sets the options of a new socket before it is bound.
	Prepare(fd int) error
	// Join is called before a worker's socket takes a slot. It returns the kernel's socket table and the new member's state.
	Join(slot int) (Sockets, M, error)
	// Leave drains the socket of a departed worker, then calls done. If it cannot, it returns false and never calls done.
	Leave(m *Member[M], done func()) bool
	// HandsOver reports whether a successor process will take over the stored sockets.
	HandsOver() bool
}

// Config says which app a group's sockets belong to and where they are stored.
type Config struct {
	App, Key string
	Store    SocketStore // nil if the sockets close with this process
	Shared   bool        // the processes of one worker may share its socket
}

// Group is the set of SO_REUSEPORT sockets on one address: the node's, and one for each worker that has its own.
type Group[M any] struct {
	Config
	kind Kind[M]

	sync.Mutex // guards the fields below and the Kind's state
	Members    map[string]*Member[M]
	Closed     bool
}

// Member is a worker's socket in a group.
type Member[M any] struct {
	Slot  int // the socket's table index is Slot+1; index 0 is the node's
	FD    int // the node's duplicate, for draining after the worker leaves
	State M
}

var errNoSlot = errors.New("no slot is free")

// NewGroup returns a group without workers.
func NewGroup[M any](kind Kind[M], cfg Config) *Group[M] {
	return &Group[M]{Config: cfg, kind: kind, Members: make(map[string]*Member[M])}
}

// Open creates a socket for a worker. The caller owns the file. The kernel sends it no traffic until the Kind enables it.
func (g *Group[M]) Open(worker string) (*os.File, error) {
	g.Lock()
	defer g.Unlock()
	if m := g.Members[worker]; m != nil && g.Shared {
		dup, err := unix.FcntlInt(uintptr(m.FD), unix.F_DUPFD_CLOEXEC, 0)
		if err != nil {
			return nil, err
		}
		return os.NewFile(uintptr(dup), "socket"), nil
	}
	if err := g.beginAdd(); err != nil {
		return nil, err
	}
	fd, err := g.OpenSibling()
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), "socket")
	if err := g.addMember(worker, fd); err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

func (g *Group[M]) beginAdd() error {
	if g.Closed {
		return os.ErrClosed
	}
	return g.kind.Begin()
}

// OpenSibling opens another socket on the group's address. The caller must hold the lock.
func (g *Group[M]) OpenSibling() (fd int, err error) {
	nodeFD, err := g.kind.Own()
	if err == nil {
		fd, err = openSibling(nodeFD, g.kind.Prepare)
	}
	if err != nil {
		return -1, fmt.Errorf("open a socket beside the node's: %w", err)
	}
	return fd, nil
}

func openSibling(nodeFD int, prepare func(fd int) error) (int, error) {
	sockType, err := unix.GetsockoptInt(nodeFD, unix.SOL_SOCKET, unix.SO_TYPE)
	if err != nil {
		return -1, err
	}
	sa, err := unix.Getsockname(nodeFD)
	if err != nil {
		return -1, err
	}
	family := unix.AF_INET
	if _, isV6 := sa.(*unix.SockaddrInet6); isV6 {
		family = unix.AF_INET6
	}
	fd, err := unix.Socket(family, sockType|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return -1, err
	}
	err = errors.Join(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEPORT, 1), prepare(fd))
	if family == unix.AF_INET6 {
		v6Only, oerr := unix.GetsockoptInt(nodeFD, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY)
		err = errors.Join(err, oerr, unix.SetsockoptInt(fd, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, v6Only))
	}
	if err == nil {
		err = unix.Bind(fd, sa)
	}
	if err == nil && sockType == unix.SOCK_STREAM {
		err = unix.Listen(fd, math.MaxInt32) // the kernel caps the backlog
	}
	if err != nil {
		unix.Close(fd)
		return -1, err
	}
	return fd, nil
}

// addMember registers a worker's socket and keeps a duplicate of it. The caller must hold the lock.
func (g *Group[M]) addMember(worker string, fd int) error {
	slot := g.findFreeSlot()
	if slot < 0 || g.Members[worker] != nil {
		return errNoSlot
	}
	socks, state, err := g.kind.Join(slot)
	if err != nil {
		return err
	}
	if err := socks.Put(uint32(slot+1), fd); err != nil {
		return err
	}
	dup, err := unix.FcntlInt(uintptr(fd), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("keep a worker's socket: %w", err)
	}
	g.Members[worker] = &Member[M]{Slot: slot, FD: dup, State: state}
	if g.Store != nil {
		g.Store.Hold(g.App, g.storeKey(worker), fd)
	}
	return nil
}

// findFreeSlot returns an unused slot, or -1. The caller must hold the lock.
func (g *Group[M]) findFreeSlot() int {
	var used [Slots]bool
	for _, m := range g.Members {
		used[m.Slot] = true
	}
	for i, u := range used {
		if !u {
			return i
		}
	}
	return -1
}

func (g *Group[M]) storeKey(worker string) string { return g.Key + " " + worker }

// Rejoin adopts the worker's stored socket from a previous run of the node, if any. On error the socket stays in the store.
func (g *Group[M]) Rejoin(worker string) (found bool, err error) {
	fd, found := g.takeStored(worker)
	if !found {
		return false, nil
	}
	defer unix.Close(fd)
	g.Lock()
	defer g.Unlock()
	if err := g.beginAdd(); err != nil {
		return true, err
	}
	return true, g.addMember(worker, fd)
}

// DiscardStored closes the worker's stored socket from a previous run of the node and reports whether there was one.
func (g *Group[M]) DiscardStored(worker string) bool {
	fd, found := g.takeStored(worker)
	if found {
		unix.Close(fd)
		g.Drop(worker)
	}
	return found
}

// Drop removes a worker's socket from the store, so that it does not survive a node restart.
func (g *Group[M]) Drop(worker string) {
	if g.Store != nil {
		g.Store.Drop(g.App, g.storeKey(worker))
	}
}

func (g *Group[M]) takeStored(worker string) (fd int, ok bool) {
	if g.Store == nil {
		return -1, false
	}
	return g.Store.Take(g.App, g.storeKey(worker))
}

// Remove drains and then closes the socket of a worker that has exited, closed it or stopped serving it.
func (g *Group[M]) Remove(worker string) {
	g.Lock()
	defer g.Unlock()
	m := g.Members[worker]
	if m == nil {
		return
	}
	delete(g.Members, worker)
	if !g.kind.Leave(m, func() {
		g.Lock()
		defer g.Unlock()
		g.closeMember(worker, m)
	}) {
		g.closeMember(worker, m)
	}
}

// closeMember closes the node's duplicate of a worker's socket. The caller must hold the lock.
func (g *Group[M]) closeMember(worker string, m *Member[M]) {
	unix.Close(m.FD)
	if !g.kind.HandsOver() {
		g.Drop(worker)
	}
}

// Has reports whether the worker has a socket in the group.
func (g *Group[M]) Has(worker string) bool {
	g.Lock()
	defer g.Unlock()
	return g.Members[worker] != nil
}

// CloseLocked closes the node's duplicates. Stored sockets stay open if a successor takes over. The caller must hold the lock.
func (g *Group[M]) CloseLocked() {
	g.Closed = true
	for id, m := range g.Members {
		g.closeMember(id, m)
		delete(g.Members, id)
	}
}
