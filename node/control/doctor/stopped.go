package doctor

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/mesh"
	"meshnode/mesh/mux"
	"meshnode/node/api"
	"meshnode/node/cluster/join"
	"meshnode/node/config"
	"meshnode/node/control"
	"meshnode/node/host/stat"
)

// visitor is the identity of who looks from a server that has no node. No server has it: theirs end in eight digits.
const visitor = "doctor"

// Stopped looks at a server on which no node answers, as one would start there with these settings, and at its join addresses. It opens the peer port for as
// long as that takes.
func Stopped(ctx context.Context, s config.Settings) []api.Check {
	out := append([]api.Check{kernel(s.Node, s), openFiles(s.Node)}, place(s.Node, s.DataDir)...)
	others := lookedUp(ctx, s)
	out = append(out, named(s.Node, others)...)
	reached := seedsOf(others)
	key, err := join.KeyFor(s)
	switch {
	case errors.Is(err, join.ErrNoKey): // a founder makes one
		out, reached = append(out, without(ctx, s.Node, reached)...), nil
	case errors.Is(err, os.ErrPermission):
		out, reached = append(out, notYours("key", s.Node, err.Error())), nil
	case err != nil:
		what, remedy, _ := strings.Cut(err.Error(), "; ")
		return sorted(append(out, finding("key", s.Node, what, remedy)))
	}
	if holder := join.Holder(s.DataDir); holder != "" {
		out = append(out, outwards(ctx, s.Node, key, reached)...)
		return sorted(append(out, finding("node", s.Node, fmt.Sprintf("a meshnode (pid %s) has the data folder %s, and takes no "+
			"commands: it is about to start or to end, or waits to be let in", holder, s.DataDir),
			"see what it prints; a code that it shows is typed on a server of the cluster: meshnode admit <code>")))
	}
	s.Join = slices.Collect(maps.Values(reached)) // names are not looked up again, without a limit
	if err := advertised(ctx, &s); err != nil {
		return sorted(append(out, finding("names", s.Node, fmt.Sprintf("-advertise %s has no address on %s: %v", s.Advertise, s.Node, err), "give an IP address to -advertise")))
	}
	out = append(out, visit(ctx, s, key, reached)...)
	if len(others) == 0 {
		c := unknown("tcp", s.Node, "no other server is named, so the ways to the others were not looked at")
		c.Remedy = "name one as the node is to be given it: meshnode doctor -join <addr>"
		out = append(out, c)
	}
	return sorted(out)
}

// advertised has the address that others are told in its form with an IP address.
func advertised(ctx context.Context, s *config.Settings) error {
	host, port, err := net.SplitHostPort(s.Advertise)
	if err != nil || net.ParseIP(host) != nil { // there is none, or it is one
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, namesLimit)
	defer cancel()
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err == nil && !ips[0].IsLoopback() { // join knows what a name of the loopback network means
		s.Advertise = net.JoinHostPort(ips[0].Unmap().String(), port)
	}
	return err
}

// place looks at where a data folder is, or is to be made.
func place(node, dir string) []api.Check {
	there := dir
	for !stat.MayExist(there) && there != filepath.Dir(there) {
		there = filepath.Dir(there)
	}
	out := folder(node, there)
	if err := unix.Access(there, unix.W_OK); err != nil {
		out = append(out, notYours("paths", node, fmt.Sprintf("you may not write to %s, where the data folder is to be: %v", there, err)))
	}
	return out
}

// notYours is what only the node's user can look at.
func notYours(subject, node, what string) api.Check {
	c := unknown(subject, node, what)
	c.Remedy = "type it as root or as the node's user"
	return c
}

// without looks at other servers without the cluster key: whether they are there is all that they tell.
func without(ctx context.Context, node string, others map[string]string) []api.Check {
	ctx, cancel := context.WithTimeout(ctx, dialLimit)
	defer cancel()
	var looks []func() []api.Check
	for _, addr := range others {
		looks = append(looks, func() []api.Check {
			conn, err := mux.DialAdmit(ctx, addr, nil)
			if err != nil {
				return []api.Check{barred(node, addr, addr, err)}
			}
			_ = conn.Close()
			c := unknown("udp", node, fmt.Sprintf("%s reaches %s; without the cluster key UDP and the way back cannot be looked at", node, addr))
			c.Remedy = "give the key as the node is to be given it: MESHNODE_KEY, or -key-file"
			return []api.Check{c}
		})
	}
	return atOnce(looks)
}

// outwards looks at how this server reaches the others, and leaves its peer port to the process that is about to open it.
func outwards(ctx context.Context, node string, key *mux.Key, others map[string]string) []api.Check {
	self := mux.Identity{ID: visitor, Name: node, Role: mux.RoleServer}
	port, err := mux.Open(mux.Options{Bind: "127.0.0.1:0", Key: key, Self: self})
	if err != nil {
		return []api.Check{unknown("tcp", node, err.Error())}
	}
	defer port.Close()
	w := way{self: self, port: port}
	var looks []func() []api.Check
	for _, addr := range others {
		looks = append(looks, func() []api.Check {
			conn, found := w.dial(ctx, addr, addr)
			if conn != nil {
				_ = conn.Close()
			}
			return []api.Check{found}
		})
	}
	return atOnce(looks)
}

// visit opens the peer port, and looks at the others from there.
func visit(ctx context.Context, s config.Settings, key *mux.Key, others map[string]string) []api.Check {
	self := mux.Identity{ID: visitor, Name: s.Node, Role: mux.RoleServer}
	port, err := mux.Open(mux.Options{Bind: s.Bind, Key: key, Self: self})
	if err != nil {
		return []api.Check{taken(s, "TCP", err)}
	}
	defer port.Close()
	packets, err := net.ListenPacket("udp", port.Addr().String())
	if err != nil {
		return []api.Check{taken(s, "UDP", err)}
	}
	out := []api.Check{well("port", s.Node, fmt.Sprintf("the peer port %s is free on %s", port.Addr(), s.Node))}
	marks := mesh.NewMarks(packets)
	var reader sync.WaitGroup
	defer reader.Wait()
	defer packets.Close()
	reader.Go(func() { takeMarks(packets, marks) })
	addr, err := join.AddrFor(s, port.Addr())
	if err != nil {
		return append(out, finding("names", s.Node, err.Error(), "choose an address of this server with -advertise"))
	}
	w := way{self: self, addr: addr, port: port, marks: marks}
	found := make(chan knocked)
	for _, other := range others {
		go func() { found <- w.checkLink(ctx, other, other, netip.Addr{}) }()
	}
	clocks := make(map[string]time.Time)
	now := time.Now()
	for range others {
		k := <-found
		out = append(out, k.checks...)
		if k.peer != "" {
			clocks[k.peer] = now.Add(k.clock.Sub(k.here))
		}
	}
	return append(out, clocksOf(s.Node, now, clocks)...)
}

func clocksOf(node string, now time.Time, clocks map[string]time.Time) []api.Check {
	if len(clocks) == 0 {
		return nil
	}
	clocks[node] = now
	wrong := control.WrongClocks(clocks)
	if len(wrong) == 0 {
		return []api.Check{well("clock", node, "the clock of "+node+" agrees with the others'")}
	}
	var out []api.Check
	for _, w := range wrong {
		out = append(out, warned("clock", "", w))
	}
	return out
}

// takeMarks reads until the socket is closed. What is no mark is gossip for a node that does not run.
func takeMarks(packets net.PacketConn, marks *mesh.Marks) {
	buf := make([]byte, 64)
	for {
		n, _, err := packets.ReadFrom(buf)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err == nil {
			marks.Take(buf[:n])
		}
	}
}

func taken(s config.Settings, over string, err error) api.Check {
	_, port, _ := net.SplitHostPort(s.Bind)
	if errors.Is(err, syscall.EADDRINUSE) {
		return finding("port", s.Node, fmt.Sprintf("the peer port %s (%s) is in use on %s by another program", s.Bind, over, s.Node),
			fmt.Sprintf("see which one it is: ss -tulpn 'sport = :%s'; stop it, or choose another port with -bind", port))
	}
	return finding("port", s.Node, fmt.Sprintf("the peer port %s (%s) cannot be opened on %s: %v", s.Bind, over, s.Node, err), "choose an address of this server with -bind")
}
