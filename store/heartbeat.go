package store

import (
	"time"

	"github.com/hashicorp/raft"

	"meshnode/store/tick"
)

// Raft sends each follower a heartbeat every 100 to 200 ms at random, waking both servers. While heartbeats return quickly, they are
// delayed to the next half second, when the node's other timers fire. That leaves half a second before the follower or lease times out.
const (
	idleHeartbeat = 500 * time.Millisecond
	idleAfter     = 5 * time.Second // how long heartbeats must be healthy before they are delayed
	leaderLease   = 2 * idleHeartbeat
)

// AppendEntries implements raft.Transport. While a follower has a pipeline, Raft sends only heartbeats this way.
func (t *transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, r *raft.AppendEntriesRequest,
	response *raft.AppendEntriesResponse) error {
	p, s := t.stream.pipelines.get(id), t.server.Load()
	if p == nil || s == nil {
		return t.NetworkTransport.AppendEntries(id, to, r, response)
	}
	isLeader := func() bool { return s.State() == raft.Leader && s.CurrentTerm() == r.Term }
	if p.delayHeartbeat() && !isLeader() {
		p.recordHeartbeat(false)
		return raft.ErrLeadershipLost // a stale heartbeat would keep the follower waiting for a deposed leader
	}
	start := time.Now()
	err := t.NetworkTransport.AppendEntries(id, to, r, response)
	p.recordHeartbeat(isLeader() && err == nil && response.Success && time.Since(start) < maxHealthyRTT)
	return err
}

// delayHeartbeat waits for the next idleHeartbeat tick if the follower has been healthy for long enough, and reports whether it waited.
func (p *quietPipeline) delayHeartbeat() bool {
	p.mu.Lock()
	stable := !p.healthySince.IsZero() && time.Since(p.healthySince) >= idleAfter
	p.mu.Unlock()
	if !stable || p.group.isVerifying() {
		return false
	}
	start := time.Now()
	select {
	case <-time.After(tick.Until(idleHeartbeat)):
	case <-p.skipDelay:
	}
	if p.group.onPause != nil {
		p.group.onPause(string(p.follower), time.Since(start))
	}
	return true
}

// suspendDelays releases delayed heartbeats, and prevents further delays until done is called.
func (ps *pipelines) suspendDelays() (done func()) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.verifying++
	for _, p := range ps.open {
		select {
		case p.skipDelay <- struct{}{}:
		default:
		}
	}
	return func() {
		ps.mu.Lock()
		defer ps.mu.Unlock()
		ps.verifying--
	}
}

func (ps *pipelines) isVerifying() bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.verifying > 0
}
