package store

import (
	"time"

	"github.com/hashicorp/raft"

	"meshnode/store/tick"
)

// Raft sends each follower a heartbeat every 100 to 200 ms. To save wake-ups on a healthy connection, heartbeats are delayed to the next
// half second, when the node's other timers fire. This is safe because the follower's timeout and the leader's lease are one second.
const (
	idleHeartbeat = 500 * time.Millisecond
	idleAfter     = 5 * time.Second // how long heartbeats must be healthy before they are delayed
	leaderLease   = 2 * idleHeartbeat
)

// AppendEntries implements raft.Transport. While a follower has a replication pipeline, Raft uses this method only for heartbeats.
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
	if !stable || p.group.areDelaysSuspended() {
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

// suspendDelays sends heartbeats without delay until done is called. It is used for leadership checks and at shutdown.
func (ps *pipelines) suspendDelays() (done func()) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.suspensions++
	for _, p := range ps.open {
		select {
		case p.skipDelay <- struct{}{}:
		default:
		}
	}
	return func() {
		ps.mu.Lock()
		defer ps.mu.Unlock()
		ps.suspensions--
	}
}

func (ps *pipelines) areDelaysSuspended() bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.suspensions > 0
}
