package forward

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/balancer/tcp/handshake"
)

// timeline acts as both client and stream, and records each call from a request with its time.
type timeline struct {
	Client
	begun      time.Time
	responsive bool
	mu         sync.Mutex
	events     []string
}

func (l *timeline) record(event ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events = append(l.events, fmt.Sprint(time.Since(l.begun), event))
}

func (l *timeline) Slow(unasked bool)           { l.record("slow", unasked) }
func (l *timeline) Heard()                      { l.record("heard") }
func (l *timeline) Answers() bool               { return l.responsive }
func (l *timeline) cancelRequest(*Request) bool { l.record("cancel"); return true }
func (l *timeline) Ended(_ Stream, err error)   { l.record("ended", errors.Is(err, ErrRefused)) }

func TestRequestTimeLimits(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		run  func(q *Request, l *timeline)
		want []string
	}{
		"silent peer": {
			func(q *Request, l *timeline) { q.setStateUnlessEnded(stateSent, l) },
			[]string{"20ms [slow false]", "250ms [cancel]", "250ms [ended false]"},
		},
		"peer that answers others": {
			func(q *Request, l *timeline) { l.responsive = true; q.setStateUnlessEnded(stateSent, l) },
			[]string{"20ms [slow false]", "1s [cancel]", "1s [ended false]"},
		},
		"queued at the peer": {func(q *Request, l *timeline) {
			q.setStateUnlessEnded(stateSent, l)
			time.Sleep(5 * ms)
			q.recordResponse(handshake.Queued)
			q.recordResponse(handshake.Queued)
		}, []string{"5ms [heard]", "1s [cancel]", "1s [ended true]"}},
		"asked after a long wait": {func(q *Request, l *timeline) {
			q.setStateUnlessEnded(stateWaiting, nil)
			time.Sleep(500 * ms)
			q.setStateUnlessEnded(stateSent, l)
		}, []string{"520ms [slow false]", "750ms [cancel]", "750ms [ended false]"}},
		"asked again on another stream": {func(q *Request, l *timeline) {
			q.setStateUnlessEnded(stateSent, l)
			time.Sleep(100 * ms)
			q.setStateUnlessEnded(stateSent, l)
		}, []string{"20ms [slow false]", "120ms [slow false]", "350ms [cancel]", "350ms [ended false]"}},
		"slow dial": {func(q *Request, _ *timeline) {
			q.setStateUnlessEnded(stateDialing, nil)
			time.Sleep(300 * ms)
			q.deliverResult(nil, errBroken)
		}, []string{"20ms [slow false]", "270ms [slow false]", "300ms [ended false]"}},
		"peer fails during the wait": {func(q *Request, _ *timeline) {
			q.setStateUnlessEnded(stateWaiting, nil)
			time.Sleep(100 * ms)
			q.pool.mu.Lock()
			q.pool.ensurePeer("b").unreachable = true
			q.pool.mu.Unlock()
			q.peerFailed()
			time.Sleep(ms)
			q.deliverResult(nil, ErrCongested)
		}, []string{"100ms [slow true]", "101ms [ended false]"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &timeline{begun: time.Now()}
				q := New(Options{}).NewRequest("b", Deadline{l.begun.Add(time.Second), l.begun.Add(time.Minute)}, 20*ms, l)
				c.run(q, l)
				time.Sleep(2 * time.Minute)
				if q.deliverResult(nil, nil) || q.setStateUnlessEnded(stateSent, l) {
					t.Error("the request has not ended")
				}
				l.mu.Lock()
				defer l.mu.Unlock()
				if !slices.Equal(l.events, c.want) {
					t.Errorf("got %q, want %q", l.events, c.want)
				}
			})
		})
	}
}
