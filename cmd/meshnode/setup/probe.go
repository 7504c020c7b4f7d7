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

	"meshnode/node/api"
)

const probeLimit = 3 * time.Second

// Target is the peer port of a server.
type Target struct {
	Addr netip.AddrPort `json:"addr"`
	// Mark is what its agent answers, because a private address may lead to another machine. A running node has none.
	Mark string `json:"mark"`
}

// Link says how far a server gets to a Target.
type Link struct {
	IsOpen bool `json:"is_open"`
	// ReachesSSH tells a firewall from a network that does not lead there.
	ReachesSSH bool `json:"reaches_ssh"`
}

// probeListener holds the peer port until the node needs it. A nil one holds nothing.
type probeListener struct {
	mu      sync.Mutex
	sockets []io.Closer
}

func (l *probeListener) close() {
	if l == nil {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.sockets {
		s.Close()
	}
}

func listenTCP(ctx context.Context, addr string) (net.Listener, error) {
	var config net.ListenConfig
	config.SetMultipathTCP(false)
	return config.Listen(ctx, "tcp", addr)
}

// listen answers probes at a port of all addresses.
func (m Machine) listen(ctx context.Context, t Target) (none api.None, _ error) {
	port := fmt.Sprint(t.Addr.Port())
	streams, err := listenTCP(ctx, ":"+port)
	if err != nil {
		return none, errors.New(m.describeHolder(ctx, port) + ", or choose another port with -bind")
	}
	packets, err := net.ListenPacket("udp", ":"+port)
	if err != nil {
		streams.Close()
		return none, errors.New(m.describeHolder(ctx, port) + ", or choose another port with -bind")
	}
	m.listener.mu.Lock()
	defer m.listener.mu.Unlock()
	m.listener.sockets = append(m.listener.sockets, streams, packets)
	go func() {
		for conn, err := streams.Accept(); err == nil; conn, err = streams.Accept() {
			_, _ = io.WriteString(conn, t.Mark) // the probe notices a loss
			conn.Close()
		}
	}()
	go func() {
		got := make([]byte, len(t.Mark))
		for n, from, err := packets.ReadFrom(got); err == nil; n, from, err = packets.ReadFrom(got) {
			if string(got[:n]) == t.Mark {
				_, _ = packets.WriteTo(got, from)
			}
		}
	}()
	return none, nil
}

func probe(ctx context.Context, targets []Target) ([]Link, error) {
	links := make([]Link, len(targets))
	var probes sync.WaitGroup
	for i, t := range targets {
		probes.Go(func() {
			links[i].IsOpen = answersTCP(ctx, t) && (t.Mark == "" || answersUDP(t))
			links[i].ReachesSSH = links[i].IsOpen || answersTCP(ctx, Target{Addr: netip.AddrPortFrom(t.Addr.Addr(), 22)})
		})
	}
	probes.Wait()
	return links, nil
}

func answersTCP(ctx context.Context, t Target) bool {
	dialer := net.Dialer{Timeout: probeLimit}
	dialer.SetMultipathTCP(false)
	conn, err := dialer.DialContext(ctx, "tcp", t.Addr.String())
	if err != nil {
		return false
	}
	defer conn.Close()
	return readsMark(conn, t.Mark, probeLimit)
}

// answersUDP does not connect its socket, because the answer may come from another address of the server.
func answersUDP(t Target) bool {
	const attempts = 5
	conn, err := net.ListenUDP("udp", nil)
	if err != nil {
		return false
	}
	defer conn.Close()
	for range attempts {
		if _, err := conn.WriteToUDPAddrPort([]byte(t.Mark), t.Addr); err == nil && readsMark(conn, t.Mark, probeLimit/attempts) {
			return true
		}
	}
	return false
}

func readsMark(conn net.Conn, mark string, limit time.Duration) bool {
	got := make([]byte, len(mark))
	_ = conn.SetDeadline(time.Now().Add(limit)) // the read fails too
	_, err := io.ReadFull(conn, got)
	return err == nil && string(got) == mark
}

// findSources returns the address from which this server would reach each one; zero if it has no route. It sends nothing.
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
