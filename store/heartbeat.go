package store

import (
	"time"

	"github.com/hashicorp/raft"

	"meshnode/store/tick"
)

// Raft sends each follower a heartbeat every 100 to 200 ms, at random, and each wakes both servers. While heartbeats return quickly they
// wait for the half second at which a node's other timers fire. That leaves as much again until the follower or the lease times out.
const (
	calmHeartbeat = 500 * time.Millisecond
	calmAfter     = 5 * time.Second // of good heartbeats
	leaderLease   = 2 * calmHeartbeat
)

// AppendEntries implements raft.Transport. While a follower has a pipeline, Raft sends only heartbeats this way.
func (t *transport) AppendEntries(id raft.ServerID, to raft.ServerAddress, r *raft.AppendEntriesRequest,
	response *raft.AppendEntriesResponse) error {
	p, s := t.stream.pipelines.get(id), t.server.Load()
	if p == nil || s == nil {
		return t.NetworkTransport.AppendEntries(id, to, r, response)
	}
	leads := func() bool { return s.State() == raft.Leader && s.CurrentTerm() == r.Term }
	if p.delayHeartbeat() && !leads() {
		p.noteHeartbeat(false)
		return raft.ErrLeadershipLost // the follower would wait longer for a leader that is none
	}
	begun := time.Now()
	err := t.NetworkTransport.AppendEntries(id, to, r, response)
	p.noteHeartbeat(leads() && err == nil && response.Success && time.Since(begun) < fastHeartbeat)
	return err
}

// delayHeartbeat reports whether it has waited.
func (p *quietPipeline) delayHeartbeat() bool {
	p.mu.Lock()
	calm := !p.calmSince.IsZero() && time.Since(p.calmSince) >= calmAfter
	p.mu.Unlock()
	if !calm || p.all.isVerifying() {
		return false
	}
	begun := time.Now()
	select {
	case <-time.After(tick.Until(calmHeartbeat)):
	case <-p.hurry:
	}
	if p.all.paused != nil {
		p.all.paused(string(p.follower), time.Since(begun))
	}
	return true
}

// hurryHeartbeats lets no heartbeat wait until done is called.
func (ps *pipelines) hurryHeartbeats() (done func()) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.verifying++
	for _, p := range ps.open {
		select {
		case p.hurry <- struct{}{}:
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
