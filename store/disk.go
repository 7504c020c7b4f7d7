package store

import (
	"context"
	"sync"
	"time"
)

// A leader whose disk is slow keeps its leadership, for heartbeats need no disk, and makes every change of the configuration as slow.
const (
	// slowWrite is how long a write of the log takes at least to count as slow: a disk in order needs some ten milliseconds.
	slowWrite = time.Second
	// slowWrites is how many in a row make a slow disk.
	slowWrites = 2
	// slowTold is how long after the last write a disk is still said to be slow: nothing is written to find out.
	slowTold = time.Minute
	// handOverRest is the least time between two hand-overs for that: where all disks are slow, the leadership does not go round.
	handOverRest = time.Minute
	// retryRest is the least time after a hand-over that has failed. Each try holds changes up for as long as two elections.
	retryRest = 5 * time.Second
)

// disk watches how long writes of the log take.
type disk struct {
	wake chan struct{} // one place: the disk is slow

	mu     sync.Mutex
	slow   int           // slow writes in a row (count)
	last   time.Duration // the last of them
	at     time.Time     // when that was done
	rested time.Time     // when the next hand-over may begin
}

func newDisk() *disk { return &disk{wake: make(chan struct{}, 1)} }

// wrote notes how long a write took.
func (d *disk) wrote(took time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if took < slowWrite {
		d.slow, d.last = 0, 0
		return
	}
	d.slow++
	d.last, d.at = took, time.Now()
	if d.slow >= slowWrites {
		select {
		case d.wake <- struct{}{}:
		default:
		}
	}
}

// slowness is how long the last write took if the disk is slow, else 0: also when that was long ago.
func (d *disk) slowness() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.slow < slowWrites || time.Since(d.at) > slowTold {
		return 0
	}
	return d.last
}

// isDue reports whether the leadership should be given away now.
func (d *disk) isDue() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.slow >= slowWrites && !time.Now().Before(d.rested)
}

func (d *disk) rest(span time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.rested = time.Now().Add(span)
}

// watch is a leader's task: it gives the leadership away when the disk is slow.
func (d *disk) watch(ctx context.Context, s *Store) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.wake:
		}
		if !d.isDue() {
			continue
		}
		s.logger.Warn("the disk is slow, handing the leadership over", "dur", d.slowness())
		d.rest(handOverRest)
		if err := s.TransferLeadership(); err != nil {
			d.rest(retryRest)
			s.logger.Warn("cannot hand over the leadership", "err", err)
		}
	}
}
