package web

import (
	"testing"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/relay"
)

// idleSocket tells its upstream when it is closed, as the relay does.
type idleSocket struct {
	socket
	up       *upstream
	readable bool
}

func (k *idleSocket) Readable() bool { return k.readable }
func (k *idleSocket) Failed() bool   { return false }
func (k *idleSocket) Close(bool)     { k.up.Gone(relay.Ended) }

func idleShard() *shard {
	return &shard{loop: new(relay.Loop), idle: map[target]*idlePool{}, retired: map[target]time.Duration{}, http2: &http2State{}}
}

func idleUpstream(s *shard, kind balancer.Kind, id string, port int) *upstream {
	up := &upstream{shard: s, target: target{"shop", balancer.Target{Kind: kind, ID: id}, port}}
	up.sock = &idleSocket{up: up}
	return up
}

func TestIdleConnectionsEndBeforeTheWorkerClosesThem(t *testing.T) {
	for _, c := range []struct {
		kind balancer.Kind
		hint int
		want time.Duration
	}{
		{balancer.KindWorker, 0, time.Second}, {balancer.KindWorker, 1, time.Second / 2},
		{balancer.KindWorker, 5, 4 * time.Second}, {balancer.KindPeer, 5, 30 * time.Second},
	} {
		s := idleShard()
		up := idleUpstream(s, c.kind, "w", 0)
		up.setKeepAliveHint(c.hint)
		s.putIdleOrClose(up)
		if s.checkTimeouts(); up.idleDeadline != c.want || up.closed {
			t.Errorf("%+v: kept for %v, closed = %v", c, up.idleDeadline, up.closed)
		}
		up.idleDeadline = s.now()
		if s.checkTimeouts(); !up.closed || len(s.idle) != 0 {
			t.Errorf("%+v: kept beyond its time", c)
		}
	}
}

func TestIdlePoolIsBoundedAndSkipsStaleConnections(t *testing.T) {
	s := idleShard()
	var all []*upstream
	for range maxIdlePerTarget + 1 {
		all = append(all, idleUpstream(s, balancer.KindWorker, "w", 0))
		s.putIdleOrClose(all[len(all)-1])
	}
	if !all[maxIdlePerTarget].closed || all[maxIdlePerTarget-1].closed {
		t.Fatalf("want exactly %d connections kept", maxIdlePerTarget)
	}
	expired, ended := all[maxIdlePerTarget-1], all[maxIdlePerTarget-2]
	expired.idleDeadline, ended.sock.(*idleSocket).readable = s.now(), true
	if s.getIdle(all[0].target) != all[maxIdlePerTarget-3] || !expired.closed || !ended.closed {
		t.Error("want the newest usable connection, and the stale ones closed")
	}
}

func TestRetireClosesConnectionsToAllPortsOfAWorker(t *testing.T) {
	s := idleShard()
	open := func(id string, port int) *upstream {
		up := idleUpstream(s, balancer.KindWorker, id, port)
		s.putIdleOrClose(up)
		return up
	}
	first, second, admin, other := open("w", 0), open("w", 0), open("w", 81), open("other", 0)
	s.retireWorker("shop", "w")
	s.checkTimeouts()
	if late := open("w", 81); !first.closed ||
		!second.closed ||
		!admin.closed ||
		!late.closed ||
		other.closed ||
		len(s.idle) != 1 {
		t.Error("want the connections of the retired worker closed, and no others")
	}
}
