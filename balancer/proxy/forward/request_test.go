package forward

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/balancer/proxy/handshake"
)

// timeline is a client and its stream, and records what a request does to them and when.
type timeline struct {
	Client
	Stream
	begun   time.Time
	answers bool
	mu      sync.Mutex
	events  []string
}

func (l *timeline) note(what ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.events = append(l.events, fmt.Sprint(time.Since(l.begun), what))
}

func (l *timeline) Slow(unasked bool)                   { l.note("slow", unasked) }
func (l *timeline) Heard(bare bool, took time.Duration) { l.note("heard", bare, took) }
func (l *timeline) Answers() bool                       { return l.answers }
func (l *timeline) cancel(*Request) bool                { l.note("cancel"); return true }
func (l *timeline) Ended(_ Stream, err error)           { l.note("ended", errors.Is(err, ErrRefused)) }

func TestRequestTimeLimits(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		run  func(q *Request, l *timeline)
		want []string
	}{
		"silent peer": {
			func(q *Request, l *timeline) { q.enter(asked, l) },
			[]string{"20ms [slow false]", "250ms [cancel]", "250ms [ended false]"},
		},
		"peer that answers others": {
			func(q *Request, l *timeline) { l.answers = true; q.enter(asked, l) },
			[]string{"20ms [slow false]", "1s [cancel]", "1s [ended false]"},
		},
		"queued at the peer": {func(q *Request, l *timeline) {
			q.enter(asked, l)
			time.Sleep(5 * ms)
			q.answered(handshake.Queued, true)
			q.answered(handshake.Queued, false)
		}, []string{"5ms [heard true 5ms]", "1s [cancel]", "1s [ended true]"}},
		"asked after a long wait": {func(q *Request, l *timeline) {
			q.enter(waiting, nil)
			time.Sleep(500 * ms)
			q.enter(asked, l)
		}, []string{"520ms [slow false]", "750ms [cancel]", "750ms [ended false]"}},
		"asked again on another stream": {func(q *Request, l *timeline) {
			q.enter(asked, l)
			time.Sleep(100 * ms)
			q.enter(asked, l)
		}, []string{"20ms [slow false]", "120ms [slow false]", "350ms [cancel]", "350ms [ended false]"}},
		"slow dial": {func(q *Request, _ *timeline) {
			q.enter(dialing, nil)
			time.Sleep(300 * ms)
			q.end(nil, errBroken)
		}, []string{"20ms [slow false]", "270ms [slow false]", "300ms [ended false]"}},
		"peer fails during the wait": {func(q *Request, _ *timeline) {
			q.enter(waiting, nil)
			time.Sleep(100 * ms)
			q.pool.mu.Lock()
			q.pool.peer("b").unreachable = true
			q.pool.mu.Unlock()
			q.peerFailed()
			time.Sleep(ms)
			q.end(nil, ErrCrowd)
		}, []string{"100ms [slow true]", "101ms [ended false]"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &timeline{begun: time.Now()}
				q := New(Options{}).Request("b", Deadline{l.begun.Add(time.Second), l.begun.Add(time.Minute)}, 20*ms, l)
				c.run(q, l)
				time.Sleep(2 * time.Minute)
				if q.end(nil, nil) || q.enter(asked, l) {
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
