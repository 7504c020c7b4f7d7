package store

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"meshnode/store/spec"
)

// lookAgain is how often it is looked whether the last entries that are awaited hold no command.
const lookAgain = 10 * time.Millisecond

// catchUp holds configurations back that this server goes through while it catches up with its leader: after a start, when it joins, or when it was cut off.
// A server that acted on them would run apps that were deleted long ago. It publishes the first configuration that holds all that was committed when the
// leader was heard.
type catchUp struct {
	store  *Store
	server atomic.Pointer[raft.Raft] // nil until raft has begun

	mu      sync.Mutex // guards all below
	goal    uint64     // what the leader had committed; 0 = this server is not behind
	held    *spec.Cluster
	timer   *time.Timer
	current chan struct{} // closed when this server has caught up for the first time
	once    sync.Once
}

// unknown is the goal while only a snapshot has come: the leader names what it has committed with the next entries.
const unknown = math.MaxUint64

// heard takes in what a leader says. It is called before raft does the same.
func (u *catchUp) heard(command any) {
	switch m := command.(type) {
	case *raft.InstallSnapshotRequest:
		u.aim(unknown)
	case *raft.AppendEntriesRequest:
		if m.LeaderCommitIndex == 0 { // a heartbeat names nothing
			return
		}
		if u.behind() || m.LeaderCommitIndex > m.PrevLogEntry { // the others have committed it without this server
			u.aim(m.LeaderCommitIndex)
		}
	}
}

// behind reports whether this server still catches up, or has heard of no leader since its start.
func (u *catchUp) behind() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	select {
	case <-u.current:
		return u.goal > 0
	default:
		return true
	}
}

func (u *catchUp) aim(goal uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.goal = goal
	u.await()
}

// await looks again soon. The lock is held.
func (u *catchUp) await() {
	if u.timer == nil {
		u.timer = time.AfterFunc(lookAgain, u.look)
	}
}

// publish shows a configuration, or holds it back.
func (u *catchUp) publish(c *spec.Cluster) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if c.Index < u.goal {
		u.held = c
		u.await()
		return
	}
	u.held = nil
	u.store.feed.publish(c)
	if u.goal > 0 {
		u.arrive()
	}
}

// look shows what is held once no command is left before the goal: raft's own entries never reach the state machine.
func (u *catchUp) look() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.timer = nil
	server := u.server.Load()
	switch {
	case u.goal == 0:
		return
	case u.goal == unknown || server == nil || server.CommitIndex() < u.goal || u.store.commandsUpTo(u.goal):
		u.await()
		return
	}
	if u.held != nil {
		u.store.feed.publish(u.held)
	}
	u.arrive()
}

// arrive is called when all is shown that was committed. The lock is held.
func (u *catchUp) arrive() {
	u.goal, u.held = 0, nil
	u.once.Do(func() { close(u.current) })
}

// lead is called when this server leads and has applied all that was committed.
func (u *catchUp) lead() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.store.feed.publish(u.store.machine.State())
	u.arrive()
}

// close ends what waits for later.
func (u *catchUp) close() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.goal = 0
	if u.timer != nil {
		u.timer.Stop()
	}
}

// commandsUpTo reports whether the log has commands up to an index that the machine has not applied.
func (s *Store) commandsUpTo(index uint64) bool {
	for applied := s.machine.State().Index; index > applied; index-- {
		var entry raft.Log
		if s.log.GetLog(index, &entry) != nil { // it went into a snapshot, which the machine has
			return false
		}
		if entry.Type == raft.LogCommand {
			return true
		}
	}
	return false
}

// Current returns a channel that is closed once State holds all that was committed when this server was opened, as far as a leader has told. Until then State may
// be as old as this server was away.
func (s *Store) Current() <-chan struct{} { return s.catchUp.current }

// decidesAlone reports whether nothing can have been committed that this server has not in its log, and State holds all of that.
func (s *Store) decidesAlone() bool {
	voters, mine := 0, false
	for _, server := range s.Servers() {
		if server.Voter {
			voters++
			mine = mine || server.ID == s.id
		}
	}
	last, err := s.log.LastIndex()
	if err != nil || !mine || voters > 2 {
		return false
	}
	for shown := s.State().Index; last > shown; last-- {
		var entry raft.Log
		if s.log.GetLog(last, &entry) != nil || entry.Type == raft.LogCommand {
			return false
		}
	}
	return true
}

// LogRefuses reports whether this server cannot write what the leader sends, as on a full disk. It does not catch up then.
func (s *Store) LogRefuses() bool { return s.log.Refuses() }
