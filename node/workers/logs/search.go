package logs

import (
	"context"
	"time"
)

const progressInterval = 250 * time.Millisecond

// Progress describes how far a search of the stored logs has come.
type Progress struct {
	Done, Total int64  // bytes on disk; both 0 while the search is queued
	Found       []Line // matches so far, newest first; valid only during the callback
}

// search is the state of one query as it reads the log files backwards.
type search struct {
	Progress
	until      time.Time // the latest wanted time; zero = any
	filter     *filter
	buffer     []byte // holds the longest possible line (maxStored bytes)
	ctxErr     func() error
	report     func(Progress) error
	lastReport time.Time
}

func newSearch(ctx context.Context, q Query) *search {
	if q.Around > 0 { // context lines are wanted, so non-matching lines must be read too
		q.Grep = nil
	}
	return &search{until: q.Until, filter: newFilter(q.Grep), ctxErr: ctx.Err, report: q.Progress, lastReport: time.Now()}
}

func (s *search) addProgress(bytes int64) error {
	s.Done += bytes
	if err := s.ctxErr(); err != nil || s.report == nil || time.Since(s.lastReport) < progressInterval {
		return err
	}
	s.lastReport = time.Now()
	return s.report(s.Progress)
}

// acquirePermit waits for the semaphore that limits concurrent searches. The caller must release it.
func (s *search) acquirePermit(sem chan<- struct{}) error {
	for {
		select {
		case sem <- struct{}{}:
			s.buffer = make([]byte, maxStored)
			return nil
		case <-time.After(progressInterval):
			if err := s.addProgress(0); err != nil {
				return err
			}
		}
	}
}
