package store

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Raft repeats a request without entries every 50 to 100 ms, so that followers soon hear what is committed. In an idle cluster that costs
// more than all else that Raft does. So a repeat is left out, and if everything is committed, Raft's loop is held until there is news.
//
// A leader also takes the responses as signs of life, and steps down when a majority gave none for leaderLease. Heartbeats alone suffice
// only while they return quickly.
const (
	repeatEvery   = 200 * time.Millisecond // while heartbeats are slow or fail
	fastHeartbeat = 50 * time.Millisecond
	nextHeartbeat = calmHeartbeat + 2*fastHeartbeat
	longestHold   = 20 * time.Second
)

// pipelines are the leader's open pipelines, by follower.
type pipelines struct {
	lastIndex func() (uint64, error) // of the log

	paused func(follower string, d time.Duration) // may be nil

	mu        sync.Mutex
	open      map[raft.ServerID]*quietPipeline
	verifying int // calls of Verify that wait for heartbeats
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

// wake lets the loops of all pipelines go on: the log has grown, or Raft shuts down.
func (ps *pipelines) wake() {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, p := range ps.open {
		p.wake()
	}
}

// doubtAll ends the holding of all pipelines until each has sent a repeat. It is called when a stream to a follower opens or breaks. That
// follower may have restarted, which no heartbeat need show, and a pipeline finds out that it is broken only by sending.
func (ps *pipelines) doubtAll() {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for _, p := range ps.open {
		p.mu.Lock()
		p.doubt = true
		p.mu.Unlock()
		p.wake()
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

// quietPipeline is a pipeline to a follower that sends few repeats. What was sent has arrived in its order, or the pipeline ends.
type quietPipeline struct {
	raft.AppendPipeline
	follower raft.ServerID
	all      *pipelines
	news     chan struct{}
	hurry    chan struct{}              // ends the wait of a heartbeat
	last     *raft.AppendEntriesRequest // that was sent

	mu     sync.Mutex // guards the below
	repeat *time.Timer
	sent   time.Time
	doubt  bool // since then a heartbeat was not good, or a stream opened or broke: the follower may have restarted

	calmSince time.Time // when the first of the present run of good heartbeats returned; zero = the last one was not good
}

func newQuietPipeline(under raft.AppendPipeline, follower raft.ServerID, all *pipelines) *quietPipeline {
	p := &quietPipeline{
		AppendPipeline: under, follower: follower, all: all,
		news: make(chan struct{}, 1), hurry: make(chan struct{}, 1), repeat: time.NewTimer(0),
	}
	all.add(p)
	return p
}

// Close implements raft.AppendPipeline.
func (p *quietPipeline) Close() error {
	p.all.remove(p)
	return p.AppendPipeline.Close()
}

func (p *quietPipeline) wake() {
	select {
	case p.news <- struct{}{}:
	default:
	}
}

// noteHeartbeat puts the next repeat off after a good heartbeat.
func (p *quietPipeline) noteHeartbeat(good bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !good {
		p.calmSince = time.Time{}
	} else if p.calmSince.IsZero() {
		p.calmSince = time.Now()
	}
	if p.doubt = p.doubt || !good; p.doubt {
		p.wake()
	} else if time.Since(p.sent) < longestHold {
		p.repeat.Reset(nextHeartbeat)
	}
}

// AppendEntries implements raft.AppendPipeline. What is left out gets no response, so that nobody takes it for a sign of life.
func (p *quietPipeline) AppendEntries(r *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	if p.last != nil && repeats(r, p.last) && !p.awaitRepeat(r) {
		return omitted{r, response, time.Now()}, nil
	}
	p.mu.Lock()
	p.last, p.sent, p.doubt = r, time.Now(), false
	p.repeat.Reset(repeatEvery)
	p.mu.Unlock()
	return p.AppendPipeline.AppendEntries(r, response)
}

// awaitRepeat reports whether a repeat is due.
// It waits only if the whole log is sent and committed: then nothing is new until the log grows.
func (p *quietPipeline) awaitRepeat(r *raft.AppendEntriesRequest) bool {
	if last, err := p.all.lastIndex(); err != nil || last > r.PrevLogEntry || r.LeaderCommitIndex < r.PrevLogEntry {
		p.mu.Lock()
		defer p.mu.Unlock()
		return time.Since(p.sent) >= repeatEvery
	}
	select {
	case <-p.repeat.C:
		return true
	case <-p.news:
		return false
	}
}

// repeats reports whether a request says what the one before it said.
func repeats(r, last *raft.AppendEntriesRequest) bool {
	return len(r.Entries) == 0 && len(last.Entries) == 0 && r.Term == last.Term && r.LeaderCommitIndex == last.LeaderCommitIndex &&
		r.PrevLogEntry == last.PrevLogEntry && r.PrevLogTerm == last.PrevLogTerm
}

// omitted is the future of a request that was left out.
type omitted struct {
	request *raft.AppendEntriesRequest
	answer  *raft.AppendEntriesResponse
	at      time.Time
}

func (omitted) Error() error                            { return nil }
func (o omitted) Start() time.Time                      { return o.at }
func (o omitted) Request() *raft.AppendEntriesRequest   { return o.request }
func (o omitted) Response() *raft.AppendEntriesResponse { return o.answer }
