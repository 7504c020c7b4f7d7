package forward

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/balancer/tcp/handshake"
)

// oneStream is a listener that closes after its only stream, as the peer port does in an upgrade.
type oneStream struct {
	net.Listener
	stream net.Conn
}

func (l *oneStream) Accept() (net.Conn, error) {
	stream := l.stream
	if stream == nil {
		return nil, net.ErrClosed
	}
	l.stream = nil
	return stream, nil
}

func TestNewStreamIsAwaitedUntilItIsServedOrLate(t *testing.T) {
	for name, isSilent := range map[string]bool{"delayed preamble": false, "silent": true} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			defer far.Close()
			p := New(Options{Logger: hclog.NewNullLogger(), PeerOf: func(net.Conn) string { return "b" },
				Start: func(f func()) bool { go f(); return true }})
			wasServedInTime := false
			p.opts.ServeRequests = func(net.Conn) { wasServedInTime = p.HasNewStreams() }
			_ = p.Serve(&oneStream{stream: near}) // it always ends with the listener's error
			if !p.HasNewStreams() {
				t.Errorf("%s: the stream is not awaited", name)
			}
			if isSilent {
				time.Sleep(newStreamGrace) // of the bubble's clock
			} else {
				_, _ = far.Write(handshake.Requests()) // after an error, the stream is not served
			}
			synctest.Wait()
			if p.HasNewStreams() || wasServedInTime == isSilent {
				t.Errorf("%s: still awaited: %t; served while awaited: %t", name, p.HasNewStreams(), wasServedInTime)
			}
		})
	}
}
