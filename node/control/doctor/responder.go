package doctor

import (
	"context"
	"sync"
	"time"

	"meshnode/node/portable/api"
)

// handleProbe serves a peer's link test (a Knock request). It dials back to in.Addr, expects UDP probes with the ID in.Sent, sends probes
// with the ID in.Back, and adds this server's own checks.
func (d *Doctor) handleProbe(ctx context.Context, _ api.Request, in api.Knock) (api.Knocked, error) {
	select {
	case d.probeSem <- struct{}{}:
		defer func() { <-d.probeSem }()
	default:
		return api.Knocked{}, api.Errorf(api.CodeUnavailable, "ask again", "too many servers ask at once")
	}
	p, peerName := d.newProber(), api.CallerOf(ctx).Certificate
	arrived, unregister, err := p.udp.Expect(in.Sent)
	if err != nil {
		return api.Knocked{}, err
	}
	defer unregister()
	var localChecks []api.Check
	var dialBack api.Check
	sendCtx, stop := context.WithCancel(ctx)
	var sender, wg sync.WaitGroup
	sender.Go(func() { p.sendUDPProbes(sendCtx, in.Addr, in.Back, minUDPProbes) })
	wg.Go(func() { localChecks = d.checkLocalServer(ctx) })
	wg.Go(func() {
		conn, check := p.dialPeer(ctx, peerName, in.Addr)
		if dialBack = check; conn != nil {
			_ = conn.Close()
		}
	})
	timeout := time.NewTimer(udpTimeout)
	defer timeout.Stop()
	udp := udpPassed(peerName, p.self.Name)
	select {
	case <-arrived:
	case <-timeout.C:
		udp = udpFailed(peerName, in.Addr, p.self.Name, p.addr)
	}
	wg.Wait()
	stop()
	sender.Wait()
	return api.Knocked{Time: time.Now().UTC(), From: api.CallerOf(ctx).From, Checks: append(localChecks, dialBack, udp)}, nil
}
