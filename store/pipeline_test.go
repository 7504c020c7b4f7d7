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

// sent is a pipeline that keeps what it is given.
type sent struct {
	raft.AppendPipeline
	all []*raft.AppendEntriesRequest
	err error
}

func (s *sent) AppendEntries(r *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	s.all = append(s.all, r)
	return nil, s.err
}

// What is new for a follower is sent at once, and what is not only now and then.
func TestFollowerHearsNewsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		under := &sent{}
		p := newQuietPipeline(under, "s2", &pipelines{lastIndex: func() (uint64, error) { return 9, nil }})
		say := func(r raft.AppendEntriesRequest) bool {
			t.Helper()
			before := len(under.all)
			if _, err := p.AppendEntries(&r, &raft.AppendEntriesResponse{}); err != nil {
				t.Fatal(err)
			}
			return len(under.all) > before
		}
		known := raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 7, PrevLogTerm: 2, LeaderCommitIndex: 6}
		if !say(known) {
			t.Error("the first request of a pipeline was left out")
		}
		for _, change := range []func(*raft.AppendEntriesRequest){
			func(r *raft.AppendEntriesRequest) { r.LeaderCommitIndex++ },
			func(r *raft.AppendEntriesRequest) { r.Term++ },
			func(r *raft.AppendEntriesRequest) { r.PrevLogEntry++ },
			func(r *raft.AppendEntriesRequest) { r.PrevLogTerm++ },
		} {
			if say(known) {
				t.Errorf("%+v was sent twice", known)
			}
			if change(&known); !say(known) {
				t.Errorf("%+v is new, and was left out", known)
			}
		}
		entry := known
		entry.Entries = []*raft.Log{{Index: 9}}
		for _, r := range []raft.AppendEntriesRequest{entry, entry, known} {
			if !say(r) {
				t.Errorf("%+v was left out", r)
			}
		}
		before := len(under.all)
		for range 20 {
			time.Sleep(75 * time.Millisecond)
			say(known)
		}
		if n := len(under.all) - before; n < 6 || n > 7 {
			t.Errorf("what a follower knows was said %d times in 1.5 s", n)
		}
		under.err = errors.New("the stream has ended")
		time.Sleep(repeatEvery)
		if _, err := p.AppendEntries(&known, &raft.AppendEntriesResponse{}); !errors.Is(err, under.err) {
			t.Errorf("the error is %v", err)
		}
	})
}

// Raft's loop is held while all is committed and heartbeats are good, and only that long.
func TestPipelineOfAnIdleClusterWaits(t *testing.T) {
	for name, c := range map[string]struct {
		after    time.Duration // good heartbeats come until then
		then     func(*quietPipeline)
		returns  time.Duration
		repeated bool
	}{
		"the log grows":     {time.Second, func(p *quietPipeline) { p.all.wake() }, time.Second, false},
		"a heartbeat fails": {time.Second, func(p *quietPipeline) { p.noteHeartbeat(false) }, time.Second, false},
		"heartbeats stop":   {time.Second, func(*quietPipeline) {}, time.Second + nextHeartbeat, true},
		"nothing happens":   {time.Minute, func(*quietPipeline) {}, longestHold - 100*time.Millisecond + nextHeartbeat, true},
		"they are all slow": {0, func(*quietPipeline) {}, repeatEvery, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				under := &sent{}
				p := newQuietPipeline(under, "s2", &pipelines{lastIndex: func() (uint64, error) { return 7, nil }})
				var heartbeats sync.WaitGroup
				defer heartbeats.Wait()
				begun := time.Now()
				heartbeats.Go(func() {
					for time.Since(begun) < c.after {
						time.Sleep(100 * time.Millisecond)
						p.noteHeartbeat(true)
					}
					c.then(p)
				})
				for range 2 {
					r := &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 7, LeaderCommitIndex: 7}
					if _, err := p.AppendEntries(r, nil); err != nil {
						t.Fatal(err)
					}
				}
				if took, repeated := time.Since(begun), len(under.all) == 2; took != c.returns || repeated != c.repeated {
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
				<-c.open(c.options("s3", "")).Current()
			})
		}
		within(10*time.Millisecond, "the leader's stop", func() { c.close("s1") })
	})
}

func TestIdleFollowerGetsTwoHeartbeatsASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3)
		time.Sleep(2 * calmAfter)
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

// Only a pipeline tells a follower what is committed. No heartbeat fails here: the next one has no old stream, and dials the new process.
func TestFollowerThatRestartsBetweenHeartbeatsCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3)
		leader := c.stores["s1"]
		time.Sleep(2 * time.Second) // the pipelines are held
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
