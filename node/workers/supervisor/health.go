package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"syscall"
	"time"

	"meshnode/node/workers/supervisor/policy"

	"golang.org/x/sys/unix"

	"meshnode/node/workers/supervisor/nodeipc"
)

// Bounds of health checks.
const (
	startingInterval = time.Second // between checks of a worker that has not passed one yet
	maxAnswer        = 64 << 10    // bytes of an answer that are read
	jitter           = 0.1         // share by which an interval is varied, so that not all workers are asked at once
)

// healthCheck asks one worker.
type healthCheck struct{ *workerProcess }

// run begins when the worker is up. It is ready at the first check that passes, or at once without checks.
func (p healthCheck) run(dead <-chan struct{}) {
	select {
	case <-p.startup.up:
	case <-dead:
		return
	}
	of := p.spec.Health
	isChecked := of.Path != "" || of.GRPC || of.TCP && p.Channel == nil && p.Addr != "" && !p.spec.Datagrams // Node.js has its pulse
	pause := func(d time.Duration) bool {
		outlive(time.Duration(float64(d)*(1+jitter*(2*rand.Float64()-1))), dead, func() {})
		return !isClosed(dead)
	}
	if files := p.sup.o.Files; files != nil && p.hasListened() {
		files.RecordStart(p.spec, p.started, p.started.Add(p.loadRecord().TimeToListen))
	}
	if !p.loadRecord().Ready {
		if p.Channel != nil && p.spec.Account.Files.Folder != "" {
			_ = p.Channel.Look() // so that the leader finds the timers of its start; later pings ask too
		}
		for isChecked {
			err := p.check()
			if err == nil {
				break
			}
			if p.startup.checkFailure.Store(err.Error()); !pause(min(of.Interval, startingInterval)) {
				return
			}
		}
		p.Checks.awaitServesCheck()
		if !p.passTrial(dead) || !p.passGate() {
			return
		}
		p.startup.pageFailure.Store(nil)
		p.slot.report(p.workerProcess, readyEvent{p.ID})
	} else if isChecked {
		p.health.Record(p.check())
	}
	for isChecked && pause(of.Interval) {
		p.health.Record(p.check())
	}
}

// check asks the worker once.
func (p healthCheck) check() error {
	ctx, cancel := context.WithTimeout(context.Background(), p.spec.Health.Timeout)
	defer cancel()
	defer p.Checks.Port.Store(0)
	if p.spec.Health.GRPC {
		return checkGRPC(ctx, p.spec.Health, p.dial)
	}
	if p.spec.Health.TCP {
		return p.checkTCP(ctx)
	}
	return p.checkHTTP(ctx)
}

// checkTCP connects, and no more.
func (p healthCheck) checkTCP(ctx context.Context) error {
	c, err := p.dial(ctx)
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("%s is not connected within %s", p.Addr, p.spec.Health.Timeout)
	case err != nil:
		return err
	}
	return c.Close()
}

func (p healthCheck) checkHTTP(ctx context.Context) error {
	of := p.spec.Health
	var greeting http2Sniffer
	tr := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn, err := p.dial(ctx)
		if err != nil {
			return nil, err
		}
		greeting.Conn = conn
		return &greeting, nil
	}}
	defer tr.CloseIdleConnections()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+cmp.Or(of.Host, "localhost")+of.Path, nil)
	if err != nil {
		return err
	}
	req.Header.Set("User-Agent", "meshnode-health")
	res, err := (&http.Client{Transport: tr, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}).Do(req)
	if ctx.Err() != nil {
		return fmt.Errorf("GET %s has no answer within %s", of.Path, of.Timeout)
	}
	if err != nil && greeting.isHTTP2.Load() {
		return fmt.Errorf("GET %s: the worker speaks only HTTP/2; use the health type grpc or tcp", of.Path)
	}
	if err != nil {
		return fmt.Errorf("GET %s: %w", of.Path, err)
	}
	defer res.Body.Close()
	_, _ = io.CopyN(io.Discard, res.Body, maxAnswer) // a short body ends earlier
	if res.StatusCode >= 400 {
		return fmt.Errorf("GET %s is answered with %s", of.Path, res.Status)
	}
	return nil
}

// bindCheck settles from which port a check asks, before it connects.
func (p healthCheck) bindCheck(raw syscall.RawConn) error {
	var err error
	cerr := raw.Control(func(fd uintptr) {
		if err = unix.Bind(int(fd), &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
			return
		}
		var sa unix.Sockaddr
		if sa, err = unix.Getsockname(int(fd)); err == nil {
			p.Checks.Port.Store(uint32(sa.(*unix.SockaddrInet4).Port))
		}
	})
	return errors.Join(cerr, err)
}

// dial opens a connection to this very worker: to its private port, or by giving it one end of a socket pair.
func (p healthCheck) dial(ctx context.Context) (net.Conn, error) {
	if p.Channel == nil {
		d := net.Dialer{Control: func(_, _ string, raw syscall.RawConn) error { return p.bindCheck(raw) }}
		d.SetMultipathTCP(false)
		c, err := d.DialContext(ctx, "tcp", p.Addr)
		if err == nil && len(p.spec.Health.Header) > 0 {
			_, err = c.Write(p.spec.Health.Header) // it fits into the socket's buffer
		}
		return c, err
	}
	listens := slices.DeleteFunc(slices.Clone(p.loadRecord().Listens), func(q nodeipc.Query) bool { return q.UDP() || q.Port < 0 })
	if len(listens) == 0 {
		return nil, policy.ErrNotListening
	}
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fds[0]), "health")
	defer f.Close() // FileConn duplicates
	// Apps read the addresses of every connection, and a socket pair has none.
	note := nodeipc.Note{Remote: netip.MustParseAddrPort("127.0.0.1:0"), Check: true}
	err = p.Channel.OfferWith(listens[0].Key, fds[1], note, func(nodeipc.Outcome) {})
	unix.Close(fds[1])
	if err != nil {
		return nil, err
	}
	return net.FileConn(f)
}
