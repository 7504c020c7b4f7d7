package store

import (
	"fmt"
	"testing"

	"github.com/hashicorp/raft"

	"meshnode/store/raftlog"
	"meshnode/store/spec"
)

func TestGoalFollowsTheLeader(t *testing.T) {
	entries := func(previous, commit uint64) any {
		return &raft.AppendEntriesRequest{PrevLogEntry: previous, LeaderCommitIndex: commit}
	}
	u := &catchUp{caughtUp: make(chan struct{})}
	defer u.close()
	for i, tt := range []struct {
		message any // nil when the server has caught up
		goal    uint64
	}{
		{entries(5, 5), 5}, {entries(0, 0), 5}, {entries(9, 7), 7}, {nil, 0}, {entries(9, 9), 0}, {entries(9, 10), 10},
		{&raft.InstallSnapshotRequest{}, unknownIndex}, {entries(20, 20), 20},
	} {
		u.observeRPC(tt.message)
		u.mu.Lock()
		if tt.message == nil {
			u.markCaughtUpLocked()
		}
		if u.target != tt.goal {
			t.Errorf("message %d: got the goal %d, want %d", i, u.target, tt.goal)
		}
		u.mu.Unlock()
	}
	c := &spec.Cluster{Index: 19}
	if u.publishOrWithhold(c); u.withheld != c {
		t.Error("a configuration before the goal was not held back")
	}
}

func TestErrorsOfOpenAreToldApart(t *testing.T) {
	for cause, want := range map[error][2]bool{
		raftlog.ErrNewer: {true, false}, raftlog.ErrDamaged: {false, true}, raftlog.ErrLogLost: {false, true},
		ErrSnapshotLost: {false, true}, ErrClosed: {},
	} {
		if err := fmt.Errorf("open: %w", cause); [2]bool{Newer(err), Unusable(err)} != want {
			t.Errorf("%v: got newer %v and unusable %v, want %v", err, Newer(err), Unusable(err), want)
		}
	}
}
