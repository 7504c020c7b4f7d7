package store

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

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

func TestFollowerThatRestartsBetweenHeartbeatsCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3)
		leader := c.stores["s1"]
		time.Sleep(2 * time.Second) // the cluster becomes idle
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
