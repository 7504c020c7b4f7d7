package store

import (
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

type recordingPipeline struct {
	raft.AppendPipeline
	requests []*raft.AppendEntriesRequest
	err      error
}

func (s *recordingPipeline) AppendEntries(r *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	s.requests = append(s.requests, r)
	return nil, s.err
}

// A request with new information for a follower is sent at once; identical requests are rate-limited.
func TestFollowerHearsNewsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		inner := &recordingPipeline{}
		p := newQuietPipeline(inner, "s2", &pipelines{lastIndex: func() (uint64, error) { return 9, nil }})
		send := func(r raft.AppendEntriesRequest) bool {
			t.Helper()
			before := len(inner.requests)
			if _, err := p.AppendEntries(&r, &raft.AppendEntriesResponse{}); err != nil {
				t.Fatal(err)
			}
			return len(inner.requests) > before
		}
		known := raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 7, PrevLogTerm: 2, LeaderCommitIndex: 6}
		if !send(known) {
			t.Error("the first request of a pipeline was left out")
		}
		for _, change := range []func(*raft.AppendEntriesRequest){
			func(r *raft.AppendEntriesRequest) { r.LeaderCommitIndex++ },
			func(r *raft.AppendEntriesRequest) { r.Term++ },
			func(r *raft.AppendEntriesRequest) { r.PrevLogEntry++ },
			func(r *raft.AppendEntriesRequest) { r.PrevLogTerm++ },
		} {
			if send(known) {
				t.Errorf("%+v was sent twice", known)
			}
			if change(&known); !send(known) {
				t.Errorf("%+v is new, and was left out", known)
			}
		}
		entry := known
		entry.Entries = []*raft.Log{{Index: 9}}
		for _, r := range []raft.AppendEntriesRequest{entry, entry, known} {
			if !send(r) {
				t.Errorf("%+v was left out", r)
			}
		}
		before := len(inner.requests)
		for range 20 {
			time.Sleep(75 * time.Millisecond)
			send(known)
		}
		if n := len(inner.requests) - before; n < 6 || n > 7 {
			t.Errorf("what a follower knows was said %d times in 1.5 s", n)
		}
		inner.err = errors.New("the stream has ended")
		time.Sleep(repeatInterval)
		if _, err := p.AppendEntries(&known, &raft.AppendEntriesResponse{}); !errors.Is(err, inner.err) {
			t.Errorf("the error is %v", err)
		}
	})
}

// The pipeline blocks Raft's replication loop only while everything is committed and heartbeats succeed.
func TestPipelineOfAnIdleClusterWaits(t *testing.T) {
	for name, c := range map[string]struct {
		after       time.Duration // heartbeats succeed for this long
		then        func(*quietPipeline)
		wantBlocked time.Duration
		repeated    bool
	}{
		"the log grows":     {time.Second, func(p *quietPipeline) { p.group.wakeAll() }, time.Second, false},
		"a heartbeat fails": {time.Second, func(p *quietPipeline) { p.recordHeartbeat(false) }, time.Second, false},
		"heartbeats stop":   {time.Second, func(*quietPipeline) {}, time.Second + heartbeatOverdueAfter, true},
		"nothing happens":   {time.Minute, func(*quietPipeline) {}, maxRepeatDelay - 100*time.Millisecond + heartbeatOverdueAfter, true},
		"they are all slow": {0, func(*quietPipeline) {}, repeatInterval, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				inner := &recordingPipeline{}
				p := newQuietPipeline(inner, "s2", &pipelines{lastIndex: func() (uint64, error) { return 7, nil }})
				var heartbeats sync.WaitGroup
				defer heartbeats.Wait()
				begun := time.Now()
				heartbeats.Go(func() {
					for time.Since(begun) < c.after {
						time.Sleep(100 * time.Millisecond)
						p.recordHeartbeat(true)
					}
					c.then(p)
				})
				for range 2 {
					r := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 7, LeaderCommitIndex: 7}
					if _, err := p.AppendEntries(r, nil); err != nil {
						t.Fatal(err)
					}
				}
				if took, repeated := time.Since(begun), len(inner.requests) == 2; took != c.wantBlocked || repeated != c.repeated {
					t.Errorf("held for %s, repeated: %v", took, repeated)
				}
			})
		})
	}
}

func TestIdleClusterReactsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3)
		leader := c.stores["s1"]
		within := func(limit time.Duration, what string, do func()) {
			t.Helper()
			time.Sleep(7 * time.Second)
			begun := time.Now()
			if do(); time.Since(begun) > limit {
				t.Errorf("%s took %s", what, time.Since(begun))
			}
		}
		for range 5 {
			within(150*time.Millisecond, "a commit on all servers", func() {
				if err := leader.raft.Barrier(0).Error(); err != nil {
					t.Fatal(err)
				}
				c.until("commit", func() bool { return c.stores["s3"].raft.CommitIndex() == leader.raft.LastIndex() })
			})
			within(20*time.Millisecond, "a check of the leadership", func() {
				if _, err := leader.Verify(); err != nil {
					t.Fatal(err)
				}
			})
			within(time.Second, "a follower's restart", func() {
				c.close("s3")
				<-c.open(c.options("s3", "")).CaughtUp()
			})
		}
		within(10*time.Millisecond, "the leader's stop", func() { c.close("s1") })
	})
}

func TestIdleFollowerGetsTwoHeartbeatsASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3)
		time.Sleep(2 * idleAfter)
		term, contacts := c.stores["s1"].Status().Term, make(map[time.Time]bool)
		for range 1000 {
			time.Sleep(10 * time.Millisecond)
			contacts[c.stores["s2"].raft.LastContact()] = true
			if status := c.stores["s2"].Status(); !status.Quorum || status.Term != term {
				t.Fatalf("%+v", status)
			}
		}
		if n := len(contacts); n < 20 || n > 22 {
			t.Errorf("the follower heard the leader %d times in 10 s", n)
		}
	})
}

// A follower learns the commit index only through a pipeline, so a restart must unblock the pipeline even if no heartbeat fails. Here the
// next heartbeat has no pooled stream and dials the new process.
func TestFollowerThatRestartsBetweenHeartbeatsCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3)
		leader := c.stores["s1"]
		time.Sleep(2 * time.Second) // let the pipelines block
		leader.stream.closePooled()
		c.close("s3")
		begun, follower := time.Now(), c.open(c.options("s3", ""))
		c.until("commit", func() bool { return follower.raft.CommitIndex() == leader.raft.LastIndex() })
		if took := time.Since(begun); took > 2*time.Second {
			t.Errorf("the follower heard what is committed after %s", took)
		}
	})
}

// Raft stops reading a pipeline's responses at the first refusal, and may still send on it.
func TestFollowerThatRefusedEntriesCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3)
		var refuses atomic.Bool
		c.close("s3")
		o := c.options("s3", "")
		o.May = func(string) bool { return !refuses.Load() }
		follower, leader := c.open(o), c.stores["s1"]
		for range 10 {
			var writers sync.WaitGroup
			for writer := range 4 {
				writers.Go(func() {
					for i := range 20 {
						if writer == 0 {
							refuses.Store(i >= 8 && i < 14)
						}
						if err := leader.raft.Barrier(0).Error(); err != nil {
							t.Error(err)
						}
					}
				})
			}
			writers.Wait()
			c.until("the follower has all entries", func() bool { return follower.raft.LastIndex() == leader.raft.LastIndex() })
			time.Sleep(200 * time.Millisecond) // Raft opens the next pipeline
		}
	})
}
