package setup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"meshnode/cmd/meshnode/servers/setup/system"
	"meshnode/node/portable/api"
)

const probeTimeout = 3 * time.Second

// Target is a server's peer port (the port for node-to-node traffic) to be probed.
type Target struct {
	Addr netip.AddrPort `json:"addr"`
	// Token identifies the server in probe responses, since a private address may reach another machine. Empty for a running node.
	Token string `json:"mark"`
}

// ProbeResult reports whether a Target is reachable.
type ProbeResult struct {
	IsOpen bool `json:"is_open"`
	// ReachesSSH distinguishes a firewalled port from an unreachable host.
	ReachesSSH bool `json:"reaches_ssh"`
}

func (m Machine) listenForProbes(ctx context.Context, t Target) (none api.None, _ error) {
	port := fmt.Sprint(t.Addr.Port())
	tcp, err := system.ListenTCP(ctx, ":"+port)
	if err != nil {
		return none, errors.New(m.System.DescribePortOwner(ctx, port) + ", or choose another port with -bind")
	}
	udp, err := net.ListenPacket("udp", ":"+port)
	if err != nil {
		tcp.Close()
		return none, errors.New(m.System.DescribePortOwner(ctx, port) + ", or choose another port with -bind")
	}
	m.probeListener.Add(tcp, udp)
	go func() {
		for conn, err := tcp.Accept(); err == nil; conn, err = tcp.Accept() {
			_, _ = io.WriteString(conn, t.Token) // the prober detects a failed write
			conn.Close()
		}
	}()
	go func() {
		got := make([]byte, len(t.Token))
		for n, from, err := udp.ReadFrom(got); err == nil; n, from, err = udp.ReadFrom(got) {
			if string(got[:n]) == t.Token {
				_, _ = udp.WriteTo(got, from)
			}
		}
	}()
	return none, nil
}

func probeTargets(ctx context.Context, targets []Target) ([]ProbeResult, error) {
	results := make([]ProbeResult, len(targets))
	var probes sync.WaitGroup
	for i, t := range targets {
		probes.Go(func() {
			results[i].IsOpen = probeTCP(ctx, t) && (t.Token == "" || probeUDP(t))
			results[i].ReachesSSH = results[i].IsOpen || probeTCP(ctx, Target{Addr: netip.AddrPortFrom(t.Addr.Addr(), 22)})
		})
	}
	probes.Wait()
	return results, nil
}

func probeTCP(ctx context.Context, t Target) bool {
	dialer := net.Dialer{Timeout: probeTimeout}
	dialer.SetMultipathTCP(false)
	conn, err := dialer.DialContext(ctx, "tcp", t.Addr.String())
	if err != nil {
		return false
	}
	defer conn.Close()
	return expectToken(conn, t.Token, probeTimeout)
}

// probeUDP uses an unconnected socket, because the response may come from another of the server's addresses.
func probeUDP(t Target) bool {
	const attempts = 5
	conn, err := net.ListenUDP("udp", nil)
	if err != nil {
		return false
	}
	defer conn.Close()
	for range attempts {
		if _, err := conn.WriteToUDPAddrPort([]byte(t.Token), t.Addr); err == nil && expectToken(conn, t.Token, probeTimeout/attempts) {
			return true
		}
	}
	return false
}

func expectToken(conn net.Conn, token string, timeout time.Duration) bool {
	got := make([]byte, len(token))
	_ = conn.SetDeadline(time.Now().Add(timeout)) // if this fails, so does the read
	_, err := io.ReadFull(conn, got)
	return err == nil && string(got) == token
}

// findSources returns the local source address for each target, or the zero Addr if there is no route. It sends no packets.
func findSources(_ context.Context, targets []netip.Addr) ([]netip.Addr, error) {
	sources := make([]netip.Addr, len(targets))
	for i, to := range targets {
		if conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, 1))); err == nil {
			sources[i] = netip.MustParseAddrPort(conn.LocalAddr().String()).Addr().Unmap()
			conn.Close()
		}
	}
	return sources, nil
}
