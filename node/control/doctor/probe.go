package doctor

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"meshnode/mesh"
	"meshnode/mesh/peerport"
	"meshnode/node/cluster/join"
	"meshnode/node/portable/api"
)

const (
	dnsTimeout      = time.Second
	dialTimeout     = 2 * time.Second
	responseTimeout = 5 * time.Second // includes the peer's dial back
	udpTimeout      = time.Second     // wait for UDP probes after receiving a request
	udpInterval     = 50 * time.Millisecond
	minUDPProbes    = 8                      // enough to tolerate occasional packet loss
	udpGracePeriod  = 300 * time.Millisecond // wait for UDP probes after the peer's response
)

// prober tests the links between this server and its peers. A UDP probe is a datagram with a random ID that both sides know.
type prober struct {
	self     peerport.Identity
	addr     string // advertised "ip:port"
	peerPort *peerport.Mux
	udp      *mesh.UDPProber
}

func formatPeer(name, addr string) string {
	if name == "" || name == addr {
		return addr
	}
	return fmt.Sprintf("%s (%s)", name, addr)
}

type probeResult struct {
	peer      string    // name; empty if the peer did not respond
	peerTime  time.Time // the peer's clock at its response
	localTime time.Time // this server's clock at that moment
	checks    []api.Check
}

// probePeer tests TCP and UDP in both directions. name is the peer's name, or equals addr if the name is not known.
func (p prober) probePeer(ctx context.Context, name, addr string) probeResult {
	conn, tcpCheck := p.dialPeer(ctx, name, addr)
	if conn == nil {
		return probeResult{checks: []api.Check{tcpCheck}}
	}
	peer, _ := peerport.PeerOf(conn)
	ctx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	sendID, recvID := rand.Uint64(), rand.Uint64()
	arrived, unregister, err := p.udp.Expect(recvID)
	if err != nil {
		_ = conn.Close()
		return probeResult{checks: []api.Check{tcpCheck, inconclusive("udp", p.self.Name, err.Error())}}
	}
	defer unregister()
	sendCtx, stop := context.WithCancel(ctx)
	var sender sync.WaitGroup
	defer sender.Wait()
	defer stop()
	sender.Go(func() { p.sendUDPProbes(sendCtx, addr, sendID, 0) })

	client := api.NewClient(singleUseDialer(conn))
	defer client.Close()
	// The Knock request asks the peer to dial p.addr, to expect probes with sendID, and to send probes with recvID.
	resp, err := api.Ask(ctx, client, api.OpProbe, api.Knock{Addr: p.addr, Sent: sendID, Back: recvID})
	stop()
	if err != nil {
		return probeResult{checks: []api.Check{tcpCheck, failed("answer", peer.Name,
			fmt.Sprintf("%s accepts connections from %s but does not respond: %v", formatPeer(peer.Name, addr), p.self.Name, err),
			"it may be overloaded or hung; run there: meshnode status")}}
	}
	out := probeResult{peer: peer.Name, peerTime: resp.Time, localTime: time.Now(), checks: append(resp.Checks, tcpCheck)}
	timeout := time.NewTimer(udpGracePeriod)
	defer timeout.Stop()
	select {
	case <-arrived:
		out.checks = append(out.checks, udpPassed(peer.Name, p.self.Name))
	case <-timeout.C:
		out.checks = append(out.checks, udpFailed(peer.Name, addr, p.self.Name, p.addr))
	}
	out.checks = p.explainNAT(out.checks, peer.Name, conn.LocalAddr(), resp.From)
	return out
}

func (p prober) dialPeer(ctx context.Context, name, addr string) (net.Conn, api.Check) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := p.peerPort.Dial(ctx, peerport.API, addr)
	if err != nil {
		return nil, explainDialError(p.self.Name, formatPeer(name, addr), addr, err)
	}
	peer, _ := peerport.PeerOf(conn)
	if name != "" && name != addr && peer.Name != name {
		_ = conn.Close()
		return nil, failed("tcp", p.self.Name, fmt.Sprintf("the server at %s is %s, not %s", addr, peer.Name, name), advertiseRemedy(name))
	}
	if peer.ID == p.self.ID && peer.Name == p.self.Name {
		_ = conn.Close()
		return nil, failed("address", p.self.Name, fmt.Sprintf("%s leads back to %s itself, which is behind NAT", addr, p.self.Name),
			fmt.Sprintf("start %s with -advertise %s", p.self.Name, addr))
	}
	return conn, passed("tcp", p.self.Name, fmt.Sprintf("%s reaches %s", p.self.Name, formatPeer(peer.Name, addr)))
}

func advertiseRemedy(node string) string {
	return fmt.Sprintf("start %s with the address at which the others reach it: -advertise <ip>", node)
}

func explainDialError(from, to, addr string, err error) api.Check {
	_, port, _ := net.SplitHostPort(addr)
	var netErr net.Error
	var opErr *net.OpError
	reason, remedy := join.Explain(err).Error(), "look at both servers' addresses, and at what is between them"
	switch {
	case errors.Is(err, peerport.ErrWrongKey):
		return failed("key", from, fmt.Sprintf("%s and %s have different cluster keys", from, to),
			fmt.Sprintf("give %s the key of the cluster that it is to be in: the text of cluster.key in the data folder there, "+
				"as MESHNODE_KEY", from))
	case errors.Is(err, peerport.ErrPeerInsecure), errors.Is(err, peerport.ErrPeerSecure):
		return failed("key", from, fmt.Sprintf("%s cannot talk to %s: %s", from, to, reason), "have -insecure on all servers, or on none")
	case errors.Is(err, syscall.ECONNREFUSED):
		reason, remedy = "connection refused",
			fmt.Sprintf("start meshnode there; if it runs, its port is another one (-bind), or a firewall refuses port %s", port)
	case errors.As(err, &netErr) &&
		netErr.Timeout() &&
		!(errors.As(err, &opErr) && opErr.Op == "dial"): // handshake timeout
		return failed("tcp", from, fmt.Sprintf("%s accepts a connection from %s but does not respond", to, from),
			"meshnode is hung or overloaded there: check its log, and restart it")
	case netErr != nil && netErr.Timeout():
		reason, remedy = "no answer", fmt.Sprintf("if that server is up, have its firewall let %s in at port %s, TCP and UDP", from, port)
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		remedy = "see whether that server is up, and whether the address is right"
	}
	return failed("tcp", from, fmt.Sprintf("%s cannot connect to %s over TCP: %s", from, to, reason), remedy)
}

func udpPassed(from, to string) api.Check {
	return passed("udp", to, fmt.Sprintf("UDP from %s arrives at %s", from, to))
}

func udpFailed(from, fromAddr, to, toAddr string) api.Check {
	host, _, _ := net.SplitHostPort(fromAddr)
	_, port, _ := net.SplitHostPort(toAddr)
	return failed("udp", to, fmt.Sprintf("UDP from %s does not arrive at %s", formatPeer(from, fromAddr), formatPeer(to, toAddr)),
		fmt.Sprintf("have the firewall of %s, and what is between the two, let %s in at port %s over UDP", to, host, port))
}

func (p prober) sendUDPProbes(ctx context.Context, addr string, id uint64, minCount int) {
	t := time.NewTicker(udpInterval)
	defer t.Stop()
	for sent := 0; ; sent++ {
		select {
		case <-t.C:
		case <-ctx.Done():
			if sent >= minCount {
				return
			}
			<-t.C
		}
		_ = p.udp.Send(addr, id) // a send error shows up as a lost probe
	}
}

func singleUseDialer(conn net.Conn) func(context.Context) (net.Conn, error) {
	var used atomic.Bool
	return func(context.Context) (net.Conn, error) {
		if used.Swap(true) {
			return nil, net.ErrClosed
		}
		return conn, nil
	}
}

func passed(subject, node, msg string) api.Check {
	return api.Check{Subject: subject, Node: node, State: api.CheckWell, What: msg}
}

func failed(subject, node, msg, remedy string) api.Check {
	return api.Check{Subject: subject, Node: node, State: api.CheckFinding, What: msg, Remedy: remedy}
}

func inconclusive(subject, node, msg string) api.Check {
	return api.Check{Subject: subject, Node: node, State: api.CheckUnknown, What: msg}
}

func warningToCheck(subject, node string, w api.Warning) api.Check {
	return failed(subject, node, w.What, w.Remedy)
}
