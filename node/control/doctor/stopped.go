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
	"meshnode/mesh/peerport"
	"meshnode/node/cluster/join"
	"meshnode/node/control"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
)

// doctorID is the peer ID used when no node is running. It cannot collide with a server's ID, which ends in eight digits.
const doctorID = "doctor"

// DiagnoseStopped checks whether a node could start with these settings and reach its join addresses. It is meant for a server on which no
// node responds, and opens the peer port while it runs.
func DiagnoseStopped(ctx context.Context, s config.Settings) []api.Check {
	out := append([]api.Check{checkKernel(s.Node, s), checkOpenFileLimit(s.Node)}, checkDataDirPath(s.Node, s.DataDir)...)
	seeds := resolveSeeds(ctx, s)
	out = append(out, checkJoinAddrDNS(s.Node, seeds)...)
	addrs := seedAddrs(seeds)
	key, err := join.FindClusterKey(s)
	switch {
	case errors.Is(err, join.ErrNoKey): // normal for a cluster's first server, which generates the key
		out, addrs = append(out, checkWithoutKey(ctx, s.Node, addrs)...), nil
	case errors.Is(err, os.ErrPermission):
		out, addrs = append(out, accessDenied("key", s.Node, err.Error())), nil
	case err != nil:
		problem, remedy, _ := strings.Cut(err.Error(), "; ")
		return sortChecks(append(out, failed("key", s.Node, problem, remedy)))
	}
	if lockPID := join.LockHolderPID(s.DataDir); lockPID != "" {
		out = append(out, checkOutbound(ctx, s.Node, key, addrs)...)
		return sortChecks(append(out, failed("node", s.Node, fmt.Sprintf("a meshnode (pid %s) has the data folder %s, and takes no "+
			"commands: it is about to start or to end, or waits to be let in", lockPID, s.DataDir),
			"check its output; if it shows a code, run on a server of the cluster: meshnode admit <code>")))
	}
	s.Join = slices.Collect(maps.Values(addrs)) // avoids a second DNS lookup, which would have no timeout
	if err := resolveAdvertiseHost(ctx, &s); err != nil {
		return sortChecks(append(out, failed("names", s.Node,
			fmt.Sprintf("-advertise %s has no address on %s: %v", s.Advertise, s.Node, err), "give an IP address to -advertise")))
	}
	out = append(out, checkFromPeerPort(ctx, s, key, addrs)...)
	if len(seeds) == 0 {
		c := inconclusive("tcp", s.Node, "no other server is named, so the network was not checked")
		c.Remedy = "name the server that the node will join: meshnode doctor -join <addr>"
		out = append(out, c)
	}
	return sortChecks(out)
}

func resolveAdvertiseHost(ctx context.Context, s *config.Settings) error {
	host, port, err := net.SplitHostPort(s.Advertise)
	if err != nil || net.ParseIP(host) != nil { // unset, or already an IP address
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, dnsTimeout)
	defer cancel()
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	if err == nil && !ips[0].IsLoopback() { // package join handles names that resolve to loopback
		s.Advertise = net.JoinHostPort(ips[0].Unmap().String(), port)
	}
	return err
}

func checkDataDirPath(node, dir string) []api.Check {
	path := dir
	for !stat.MayExist(path) && path != filepath.Dir(path) {
		path = filepath.Dir(path)
	}
	out := checkDataDir(node, path)
	if err := unix.Access(path, unix.W_OK); err != nil {
		out = append(out,
			accessDenied("paths", node, fmt.Sprintf("you may not write to %s, where the data folder is to be: %v", path, err)))
	}
	return out
}

func accessDenied(subject, node, problem string) api.Check {
	c := inconclusive(subject, node, problem)
	c.Remedy = "type it as root or as the node's user"
	return c
}

func checkWithoutKey(ctx context.Context, node string, addrs map[string]string) []api.Check {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	var tasks []func() []api.Check
	for _, addr := range addrs {
		tasks = append(tasks, func() []api.Check {
			conn, err := peerport.DialAdmit(ctx, addr, nil)
			if err != nil {
				return []api.Check{explainDialError(node, addr, addr, err)}
			}
			_ = conn.Close()
			c := inconclusive("udp", node,
				fmt.Sprintf("%s reaches %s; checking UDP and the return path needs the cluster key", node, addr))
			c.Remedy = "pass the key that the node will use: MESHNODE_KEY, or -key-file"
			return []api.Check{c}
		})
	}
	return runConcurrently(tasks)
}

// checkOutbound tests only outgoing connections, leaving the peer port free for the node that is about to open it.
func checkOutbound(ctx context.Context, node string, key *peerport.Key, addrs map[string]string) []api.Check {
	self := peerport.Identity{ID: doctorID, Name: node, Role: peerport.RoleServer}
	port, err := peerport.Open(peerport.Options{Bind: "127.0.0.1:0", Key: key, Self: self})
	if err != nil {
		return []api.Check{inconclusive("tcp", node, err.Error())}
	}
	defer port.Close()
	p := prober{self: self, peerPort: port}
	var tasks []func() []api.Check
	for _, addr := range addrs {
		tasks = append(tasks, func() []api.Check {
			conn, check := p.dialPeer(ctx, addr, addr)
			if conn != nil {
				_ = conn.Close()
			}
			return []api.Check{check}
		})
	}
	return runConcurrently(tasks)
}

func checkFromPeerPort(ctx context.Context, s config.Settings, key *peerport.Key, addrs map[string]string) []api.Check {
	self := peerport.Identity{ID: doctorID, Name: s.Node, Role: peerport.RoleServer}
	port, err := peerport.Open(peerport.Options{Bind: s.Bind, Key: key, Self: self})
	if err != nil {
		return []api.Check{listenFailedFinding(s, "TCP", err)}
	}
	defer port.Close()
	conn, err := net.ListenPacket("udp", port.Addr().String())
	if err != nil {
		return []api.Check{listenFailedFinding(s, "UDP", err)}
	}
	out := []api.Check{passed("port", s.Node, fmt.Sprintf("the peer port %s is free on %s", port.Addr(), s.Node))}
	udp := mesh.NewUDPProber(conn)
	var reader sync.WaitGroup
	defer reader.Wait()
	defer conn.Close()
	reader.Go(func() { readUDPProbes(conn, udp) })
	addr, err := join.FindAdvertisedAddr(s, port.Addr())
	if err != nil {
		return append(out, failed("names", s.Node, err.Error(), "choose an address of this server with -advertise"))
	}
	p := prober{self: self, addr: addr, peerPort: port, udp: udp}
	results := make(chan probeResult)
	for _, peerAddr := range addrs {
		go func() { results <- p.checkLink(ctx, peerAddr, peerAddr, netip.Addr{}) }()
	}
	clocks := make(map[string]time.Time)
	now := time.Now()
	for range addrs {
		result := <-results
		out = append(out, result.checks...)
		if result.peer != "" {
			clocks[result.peer] = now.Add(result.peerTime.Sub(result.localTime))
		}
	}
	return append(out, checkClocks(s.Node, now, clocks)...)
}

func checkClocks(node string, now time.Time, clocks map[string]time.Time) []api.Check {
	if len(clocks) == 0 {
		return nil
	}
	clocks[node] = now
	skewWarnings := control.WrongClocks(clocks)
	if len(skewWarnings) == 0 {
		return []api.Check{passed("clock", node, "the clock of "+node+" agrees with the others'")}
	}
	var out []api.Check
	for _, w := range skewWarnings {
		out = append(out, warningToCheck("clock", "", w))
	}
	return out
}

// readUDPProbes reads until conn is closed. Other datagrams are gossip meant for the stopped node, and are ignored.
func readUDPProbes(conn net.PacketConn, udp *mesh.UDPProber) {
	buf := make([]byte, 64)
	for {
		n, _, err := conn.ReadFrom(buf)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err == nil {
			udp.HandlePacket(buf[:n])
		}
	}
}

func listenFailedFinding(s config.Settings, proto string, err error) api.Check {
	_, port, _ := net.SplitHostPort(s.Bind)
	if errors.Is(err, syscall.EADDRINUSE) {
		return failed("port", s.Node, fmt.Sprintf("the peer port %s (%s) is in use on %s by another program", s.Bind, proto, s.Node),
			fmt.Sprintf("see which one it is: ss -tulpn 'sport = :%s'; stop it, or choose another port with -bind", port))
	}
	return failed("port", s.Node, fmt.Sprintf("the peer port %s (%s) cannot be opened on %s: %v", s.Bind, proto, s.Node, err),
		"choose an address of this server with -bind")
}
