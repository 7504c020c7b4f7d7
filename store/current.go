package store

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"meshnode/store/spec"
)

const catchUpPollInterval = 10 * time.Millisecond

// catchUp withholds the intermediate configurations that this server replays after a start, a join or a partition. Acting on them would run
// apps that were deleted long ago. Publishing resumes with the first configuration that reaches the leader's commit index.
type catchUp struct {
	store  *Store
	server atomic.Pointer[raft.Raft] // nil until Raft has started

	mu       sync.Mutex    // guards all below
	target   uint64        // the leader's commit index; 0 = not behind
	withheld *spec.Cluster // the newest configuration not yet published to watchers
	timer    *time.Timer
	caughtUp chan struct{} // closed when this server has caught up for the first time
	once     sync.Once
}

// unknownIndex is the target after a snapshot arrives, until the leader sends its commit index with the next entries.
const unknownIndex = math.MaxUint64

// observeRPC updates the target from a leader's request. It is called before Raft handles the request.
func (c *catchUp) observeRPC(request any) {
	switch m := request.(type) {
	case *raft.InstallSnapshotRequest:
		c.setTarget(unknownIndex)
	case *raft.AppendEntriesRequest:
		if m.LeaderCommitIndex == 0 { // heartbeats carry no commit index
			return
		}
		if c.isBehind() || m.LeaderCommitIndex > m.PrevLogEntry { // entries were committed without this server
			c.setTarget(m.LeaderCommitIndex)
		}
	}
}

// isBehind reports whether this server is still catching up, or has not heard from a leader since it started.
func (c *catchUp) isBehind() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case <-c.caughtUp:
		return c.target > 0
	default:
		return true
	}
}

func (c *catchUp) setTarget(target uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.target = target
	c.schedulePollLocked()
}

func (c *catchUp) schedulePollLocked() {
	if c.timer == nil {
		c.timer = time.AfterFunc(catchUpPollInterval, c.pollProgress)
	}
}

func (c *catchUp) publishOrWithhold(config *spec.Cluster) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if config.Index < c.target {
		c.withheld = config
		c.schedulePollLocked()
		return
	}
	c.withheld = nil
	c.store.feed.publish(config)
	if c.target > 0 {
		c.markCaughtUpLocked()
	}
}

// pollProgress ends the catch-up once target is applied. Polling is needed because Raft's internal entries never reach the state machine.
func (c *catchUp) pollProgress() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.timer = nil
	server := c.server.Load()
	switch {
	case c.target == 0:
		return
	case c.target == unknownIndex ||
		server == nil ||
		server.CommitIndex() < c.target ||
		c.store.hasUnappliedCommands(c.target):
		c.schedulePollLocked()
		return
	}
	if c.withheld != nil {
		c.store.feed.publish(c.withheld)
	}
	c.markCaughtUpLocked()
}

func (c *catchUp) markCaughtUpLocked() {
	c.target, c.withheld = 0, nil
	c.once.Do(func() { close(c.caughtUp) })
}

// finishAsLeader is called once this server is the leader and has applied all committed entries.
func (c *catchUp) finishAsLeader() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.store.feed.publish(c.store.machine.State())
	c.markCaughtUpLocked()
}

func (c *catchUp) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.target = 0
	if c.timer != nil {
		c.timer.Stop()
	}
}

func (s *Store) hasUnappliedCommands(index uint64) bool {
	for applied := s.machine.State().Index; index > applied; index-- {
		var entry raft.Log
		if s.log.GetLog(index, &entry) != nil { // compacted into a snapshot, so already applied
			return false
		}
		if entry.Type == raft.LogCommand {
			return true
		}
	}
	return false
}

// CaughtUp returns a channel that is closed once State includes all changes that a leader committed before the store was opened.
func (s *Store) CaughtUp() <-chan struct{} { return s.catchUp.caughtUp }

// isProvablyCurrent reports whether State is known to be up to date without a leader: this server is one of at most two voters, so nothing
// can be committed without it, and State includes every command in its log.
func (s *Store) isProvablyCurrent() bool {
	voters, isVoter := 0, false
	for _, server := range s.Servers() {
		if server.Voter {
			voters++
			isVoter = isVoter || server.ID == s.id
		}
	}
	last, err := s.log.LastIndex()
	if err != nil || !isVoter || voters > 2 {
		return false
	}
	for published := s.State().Index; last > published; last-- {
		var entry raft.Log
		if s.log.GetLog(last, &entry) != nil || entry.Type == raft.LogCommand {
			return false
		}
	}
	return true
}

// IsLogFailing reports whether this server cannot write the leader's entries, for example on a full disk, and so cannot catch up.
func (s *Store) IsLogFailing() bool { return s.log.LastWriteFailed() }
