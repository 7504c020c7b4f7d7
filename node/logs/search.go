package logs

import (
	"context"
	"time"
)

// progressEvery is how often a search reports how far it is.
const progressEvery = 250 * time.Millisecond

// Progress is how far a search of the past is.
type Progress struct {
	Done, Total int64  // Done and Total are bytes on the disk; both are 0 while the search waits for others to end.
	Found       []Line // Found are the matches so far, the newest first. They are valid during the call.
}

// search is the state of one query's way back through the files.
type search struct {
	Progress
	filter   *filter
	buffer   []byte
	ended    func() error
	report   func(Progress) error
	reported time.Time
}

func newSearch(ctx context.Context, q Query) *search {
	if q.Around > 0 { // every line may be needed
		q.Grep = nil
	}
	return &search{filter: newFilter(q.Grep), ended: ctx.Err, report: q.Progress, reported: time.Now()}
}

// advance counts bytes as searched, and reports the progress when that is due. An error ends the search.
func (s *search) advance(bytes int64) error {
	s.Done += bytes
	if err := s.ended(); err != nil || s.report == nil || time.Since(s.reported) < progressEvery {
		return err
	}
	s.reported = time.Now()
	return s.report(s.Progress)
}

// begin waits for one of the turns, which the caller gives back.
func (s *search) begin(turns chan<- struct{}) error {
	for {
		select {
		case turns <- struct{}{}:
			s.buffer = make([]byte, maxStored)
			return nil
		case <-time.After(progressEvery):
			if err := s.advance(0); err != nil {
				return err
			}
		}
	}
}
