package doctor

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"meshnode/mesh/peerport"
	"meshnode/node/portable/api"
)

const (
	echoBytes        = 32 << 10 // fills several packets, even with jumbo frames
	largeEchoTimeout = 4 * time.Second
	smallEchoTimeout = time.Second
)

// handleEcho returns the request, so that large packets travel in both directions.
func handleEcho(_ context.Context, _ api.Request, e api.Echo) (api.Echo, error) { return e, nil }

// checkMTU detects a path that silently drops large packets: a large message times out, but a small message gets through. It returns nil if
// the test is inconclusive; other checks report a peer that is down, slow or outdated.
func (p prober) checkMTU(ctx context.Context, name, addr string) []api.Check {
	largeCtx, cancel := context.WithTimeout(ctx, largeEchoTimeout)
	defer cancel()
	switch err := p.sendEcho(largeCtx, addr, echoBytes); {
	case err == nil:
		return []api.Check{passed("mtu", p.self.Name,
			fmt.Sprintf("large packets pass between %s and %s", p.self.Name, formatPeer(name, addr)))}
	case largeCtx.Err() == nil:
		return nil
	}
	smallCtx, cancel := context.WithTimeout(ctx, smallEchoTimeout)
	defer cancel()
	if err := p.sendEcho(smallCtx, addr, 0); err != nil {
		return nil
	}
	host, _, _ := net.SplitHostPort(addr)
	return []api.Check{failed("mtu", p.self.Name,
		fmt.Sprintf("large packets are lost between %s and %s: a small message gets through, and %d kB hang",
			p.self.Name, formatPeer(name, addr), echoBytes>>10),
		fmt.Sprintf("lower the MTU on both servers to that of the path, such as: ip link set <interface> mtu 1400; "+
			"this tests 1400: ping -M do -s 1372 %s", host))}
}

// sendEcho dials a new connection each time, because an undeliverable packet blocks all later data on its connection.
func (p prober) sendEcho(ctx context.Context, addr string, size int) error {
	conn, err := p.peerPort.Dial(ctx, peerport.API, addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	client := api.NewClient(singleUseDialer(conn))
	defer client.Close()
	_, err = api.Ask(ctx, client, api.OpEcho, api.Echo{Text: strings.Repeat("x", size)})
	return err
}
