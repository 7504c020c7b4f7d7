package relay

import (
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer/relay/nonblock"
)

// keepAliveScanner enables TCP keep-alive lazily. Enabling takes three system calls, and most connections end before they need it.
type keepAliveScanner struct {
	hasNew   atomic.Bool // connections have started since the last scan
	lastScan int64       // on the loop's clock
}

const keepAliveScanInterval = 5 * time.Second

// recordNewConn requests a scan. It may be called from any goroutine.
func (s *keepAliveScanner) recordNewConn() {
	if !s.hasNew.Load() {
		s.hasNew.Store(true)
	}
}

// scanIfDue enables keep-alive on all socket pairs (links) and peer streams. Connections that start meanwhile wait for the next scan.
func (s *keepAliveScanner) scanIfDue(l *Loop) {
	if l.now-s.lastScan < int64(keepAliveScanInterval) || !s.hasNew.Swap(false) {
		return
	}
	s.lastScan = l.now
	for _, entry := range l.slots.entries {
		if c, ok := entry.(interface{ enableKeepAlive() }); ok {
			c.enableKeepAlive()
		}
	}
}

func (k *link) enableKeepAlive() {
	for i := range k.sides {
		k.sides[i].enableKeepAlive()
	}
}

func (s *PeerStream) enableKeepAlive() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.local.FD >= 0 {
		s.local.enableKeepAlive()
	}
}

func (s *side) enableKeepAlive() {
	if s.Alive == 0 {
		return
	}
	seconds := int(s.Alive.Seconds())
	nonblock.SetOption(s.FD, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1)
	nonblock.SetOption(s.FD, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, seconds)
	nonblock.SetOption(s.FD, unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, seconds)
	s.Alive = 0 // Alive is the requested probe interval; clear it to set the options only once
}
