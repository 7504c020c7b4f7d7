package store

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Raft repeats an empty AppendEntries request every 50 to 100 ms, so that followers learn the commit index quickly. These "repeats" are
// most of an idle Raft's cost, so they are skipped, and once everything is committed the replication loop blocks until the log grows. They
// resume while heartbeats are slow, because a leader steps down if it gets no responses from a majority for leaderLease.
const (
	repeatInterval        = 200 * time.Millisecond // while heartbeats are slow or fail
	maxHealthyRTT         = 50 * time.Millisecond
	heartbeatOverdueAfter = idleHeartbeat + 2*maxHealthyRTT
	maxRepeatDelay        = 20 * time.Second
)

// pipelines tracks the leader's open replication pipelines, by follower.
type pipelines struct {
	lastIndex func() (uint64, error) // of the Raft log

	onPause func(follower string, d time.Duration) // reports a delayed heartbeat; may be nil

	mu          sync.Mutex
	open        map[raft.ServerID]*quietPipeline
	suspensions int // heartbeats are not delayed while > 0, as during a leadership check
}

func (ps *pipelines) add(p *quietPipeline) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.open == nil {
		ps.open = make(map[raft.ServerID]*quietPipeline)
	}
	ps.open[p.follower] = p
}

func (ps *pipelines) remove(p *quietPipeline) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.open[p.follower] == p {
		delete(ps.open, p.follower)
	}
}

func (ps *pipelines) get(id raft.ServerID) *quietPipeline {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	return ps.open[id]
}

// wakeAll unblocks all replication loops. It is called when the log grows or Raft shuts down.
func (ps *pipelines) wakeAll() {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, p := range ps.open {
		p.wakeLoop()
	}
}

// markAllSuspect makes every pipeline send a repeat. It is called when a stream to a follower opens or breaks: the follower may have
// restarted without a heartbeat failing, and a broken pipeline is only detected by sending.
func (ps *pipelines) markAllSuspect() {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, p := range ps.open {
		p.mu.Lock()
		p.suspect = true
		p.mu.Unlock()
		p.wakeLoop()
	}
}

// AppendEntriesPipeline implements raft.Transport.
func (t *transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	p, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err
	}
	return newQuietPipeline(p, id, t.stream.pipelines), nil
}

// quietPipeline is a pipeline that skips most repeats. This is safe because requests either arrive in order or the pipeline fails.
type quietPipeline struct {
	raft.AppendPipeline
	follower  raft.ServerID
	group     *pipelines
	wakeup    chan struct{} // unblocks awaitRepeat
	skipDelay chan struct{} // releases a delayed heartbeat
	lastSent  *raft.AppendEntriesRequest

	mu          sync.Mutex // guards the fields below
	repeatTimer *time.Timer
	sentAt      time.Time
	suspect     bool // the follower may have restarted: since sentAt, a heartbeat was unhealthy or a stream opened or broke

	healthySince time.Time // start of the current run of healthy heartbeats; zero if the last was slow or failed
}

func newQuietPipeline(inner raft.AppendPipeline, follower raft.ServerID, group *pipelines) *quietPipeline {
	p := &quietPipeline{
		AppendPipeline: inner, follower: follower, group: group,
		wakeup: make(chan struct{}, 1), skipDelay: make(chan struct{}, 1), repeatTimer: time.NewTimer(0),
	}
	group.add(p)
	return p
}

// Close implements raft.AppendPipeline.
func (p *quietPipeline) Close() error {
	p.group.remove(p)
	return p.AppendPipeline.Close()
}

func (p *quietPipeline) wakeLoop() {
	select {
	case p.wakeup <- struct{}{}:
	default:
	}
}

// recordHeartbeat tracks the follower's health. A healthy heartbeat postpones the next repeat.
func (p *quietPipeline) recordHeartbeat(healthy bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !healthy {
		p.healthySince = time.Time{}
	} else if p.healthySince.IsZero() {
		p.healthySince = time.Now()
	}
	if p.suspect = p.suspect || !healthy; p.suspect {
		p.wakeLoop()
	} else if time.Since(p.sentAt) < maxRepeatDelay {
		p.repeatTimer.Reset(heartbeatOverdueAfter)
	}
}

// AppendEntries implements raft.AppendPipeline. A skipped request produces no response, so Raft does not count it as contact.
func (p *quietPipeline) AppendEntries(r *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if p.lastSent != nil && isRepeat(r, p.lastSent) && !p.awaitRepeat(r) {
		return skippedFuture{r, response, time.Now()}, nil
	}
	p.mu.Lock()
	p.lastSent, p.sentAt, p.suspect = r, time.Now(), false
	p.repeatTimer.Reset(repeatInterval)
	p.mu.Unlock()
	return p.AppendPipeline.AppendEntries(r, response)
}

// awaitRepeat reports whether a repeat is due. It blocks only if the whole log is sent and committed, when there is nothing new to send.
func (p *quietPipeline) awaitRepeat(r *raft.AppendEntriesRequest) bool {
	if last, err := p.group.lastIndex(); err != nil || last > r.PrevLogEntry || r.LeaderCommitIndex < r.PrevLogEntry {
		p.mu.Lock()
		defer p.mu.Unlock()
		return time.Since(p.sentAt) >= repeatInterval
	}
	select {
	case <-p.repeatTimer.C:
		return true
	case <-p.wakeup:
		return false
	}
}

func isRepeat(r, last *raft.AppendEntriesRequest) bool {
	return len(r.Entries) == 0 && len(last.Entries) == 0 && r.Term == last.Term && r.LeaderCommitIndex == last.LeaderCommitIndex &&
		r.PrevLogEntry == last.PrevLogEntry && r.PrevLogTerm == last.PrevLogTerm
}

type skippedFuture struct {
	request  *raft.AppendEntriesRequest
	response *raft.AppendEntriesResponse
	start    time.Time
}

func (skippedFuture) Error() error                            { return nil }
func (f skippedFuture) Start() time.Time                      { return f.start }
func (f skippedFuture) Request() *raft.AppendEntriesRequest   { return f.request }
func (f skippedFuture) Response() *raft.AppendEntriesResponse { return f.response }
