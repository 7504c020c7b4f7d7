package balancer

import (
	"testing"
	"time"
)

// streamRig has the worker "w" with open streams, and a peer with an idle worker.
type streamRig struct {
	*rig
	streams []*Stream
	ended   int
	loop    LoopTimes
}

func newStreamRig(t *testing.T, count int, info StreamInfo) *streamRig {
	r := &streamRig{rig: newRig(t, Worker{ID: "w", Release: 1})}
	settings := DefaultSettings()
	settings.MovesStreams = true
	r.p.Configure(settings)
	r.peer("peer")
	info.Now, info.End = r.n, func(time.Time) { r.ended++ }
	for range count {
		claim := r.must(PickInfo{LocalOnly: true}, "w")
		claim.Taken()
		r.streams = append(r.streams, claim.BecomeStream(info))
	}
	return r
}

// saturate fills the event loop. In each 100 ms it sends ten messages, which take messageTime each, and responds to one request.
func (r *streamRig) saturate(d, messageTime time.Duration) {
	for i, end := 0, r.n.Add(d); r.n.Before(end); {
		next, request := r.n.Add(activeStreamInterval), r.must(PickInfo{LocalOnly: true, Request: true, Ungated: true}, "w")
		for range 10 {
			r.n, i = r.n.Add(messageTime), i+1
			r.streams[i%len(r.streams)].NoteSent(r.n)
		}
		r.n = next
		request.RecordResponse(r.n, Succeeded)
		request.Done(DoneInfo{Now: r.n})
		r.loop.Active += activeStreamInterval
		r.p.SetLoop("w", r.loop)
		r.b.TendStreams(r.n, uint64(i))
	}
}

func TestIdleStreamsCountOnlyForNewStreams(t *testing.T) {
	r := newStreamRig(t, 300, StreamInfo{})
	r.must(PickInfo{Request: true}, "w")
	r.must(PickInfo{Request: true, IsStream: true}, "peer")
	if got := r.p.Local(r.n); got.Long != 300 || got.Streams.Open != 300 {
		t.Errorf("the report is %+v, and older versions need the streams among the long connections", got)
	}
}

func TestRequestsIgnoreAPeersIdleStreams(t *testing.T) {
	r := newRig(t)
	r.peer("new")
	r.b.SetLink("old", true)
	r.p.SetReport("old", Report{Ready: 1, Long: 300, Streams: StreamReport{IsKnown: true, Open: 300, Workers: 1, Weight: 300}}, r.n)
	got := make(map[string]int)
	for range 20 {
		claim, _ := r.pick(PickInfo{})
		got[claim.Target.ID]++
	}
	if got["old"] != 10 {
		t.Errorf("got %v", got)
	}
}

func TestStreamsMoveOnlyIfTheyAreTheOverload(t *testing.T) {
	for _, c := range []struct {
		name        string
		info        StreamInfo
		messageTime time.Duration
		isOff, move bool
	}{
		{name: "costly messages", messageTime: 9500 * time.Microsecond, move: true},
		{name: "cheap messages beside costly requests", messageTime: 100 * time.Microsecond},
		{name: "sticky clients", info: StreamInfo{IsPinned: true}, messageTime: 9500 * time.Microsecond},
		{name: "young event streams", info: StreamInfo{IsEvents: true}, messageTime: 9500 * time.Microsecond},
		{name: "switched off", messageTime: 9500 * time.Microsecond, isOff: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newStreamRig(t, 100, c.info)
			if c.isOff {
				r.p.Configure(DefaultSettings())
			}
			r.n = r.n.Add(minMoveAge)
			r.saturate(10*time.Second, c.messageTime)
			if (r.ended > 0) != c.move || r.ended > 30 {
				t.Errorf("%d of 100 have moved", r.ended)
			}
			if c.move {
				r.must(PickInfo{Request: true}, "peer")
			}
		})
	}
}

func TestStreamOfARolloutGoesToANewWorker(t *testing.T) {
	r := newRig(t, Worker{ID: "old", Release: 1})
	settings := DefaultSettings()
	settings.Rolling, settings.Newest = true, 2
	r.p.Configure(settings)
	for name, workers := range map[string]int{"a": 0, "b": 0, "c": 0, "d": 0, "new": 1} {
		r.b.SetLink(name, true)
		streams := StreamReport{IsKnown: true, Open: 500 * workers, Workers: workers, Weight: 500 * workers}
		r.p.SetReport(name, Report{Ready: 1, Long: streams.Open, Streams: streams}, r.n)
	}
	for i := range uint64(20) {
		r.must(PickInfo{Request: true, IsStream: true, Rand: i}, "new")
	}
	r.must(PickInfo{Request: true}, "old")
}

func TestDrainLetsYoungEventStreamsFinish(t *testing.T) {
	r := newStreamRig(t, 5, StreamInfo{IsEvents: true, IsAnnounced: true})
	r.p.DrainStreams("w", r.n, r.n.Add(20*time.Second))
	r.b.TendStreams(r.n.Add(17*time.Second), 0)
	early := r.ended
	r.b.TendStreams(r.n.Add(18*time.Second), 0)
	if early != 0 || r.ended != 5 || r.b.CountStreams().Drained != 5 {
		t.Errorf("%d have ended early, and %d in all", early, r.ended)
	}
}

func TestOnlyStreamOfAWorkerWithoutEventLoopCounts(t *testing.T) {
	r := newStreamRig(t, 1, StreamInfo{IsEvents: true})
	r.must(PickInfo{Request: true}, "peer")
}

func TestOverloadedWorkerGetsMessagesInTurns(t *testing.T) {
	r := newStreamRig(t, 100, StreamInfo{IsPinned: true})
	r.saturate(3*time.Second, 9500*time.Microsecond)
	report := func(active time.Duration) {
		r.loop.Active += active
		r.p.SetLoop("w", r.loop)
	}
	for _, s := range r.streams {
		s.NoteReceived()
	}
	report(750 * time.Millisecond) // for 100 messages, so 20 fill a turn
	passed, woken := 0, 0
	for _, s := range r.streams {
		mayRead, _ := s.TakeTurn(r.n, func() { woken++ })
		if mayRead {
			passed++
		}
	}
	report(150 * time.Millisecond)
	hasTurn, _ := r.streams[20].TakeTurn(r.n, nil)
	isLastEarly, wait := r.streams[99].TakeTurn(r.n, nil)
	isLastFree, _ := r.streams[99].TakeTurn(r.n.Add(wait), nil)
	if passed != 20 ||
		woken != 20 ||
		!hasTurn ||
		isLastEarly ||
		!isLastFree {
		t.Errorf("%d pass at once, %d next; the first has its turn: %v; the last: %v, and after %v: %v",
			passed, woken, hasTurn, isLastEarly, wait, isLastFree)
	}
	r.p.Configure(DefaultSettings())
	report(150 * time.Millisecond)
	if woken != 80 || r.streams[0].IsPaced() {
		t.Errorf("with move_streams off, %d of 80 are woken", woken)
	}
}

func TestBurstOfStreamsIsSpreadBeforeItIsMeasured(t *testing.T) {
	r := newRig(t, Worker{ID: "w"})
	r.b.SetLink("busy", true)
	r.p.SetReport("busy", Report{Ready: 1, Long: 1, Streams: StreamReport{IsKnown: true, Open: 1, Workers: 1, Weight: 600}}, r.n)
	got := make(map[string]int)
	for range 8 {
		claim, _ := r.pick(PickInfo{IsStream: true})
		got[claim.Target.ID]++
		if claim.Target.ID == "w" {
			claim.Taken()
			claim.BecomeStream(StreamInfo{Now: r.n})
		}
	}
	if got["busy"] < 2 {
		t.Errorf("got %v", got)
	}
}

func TestDrainLetsAnswersOnOldEventStreamsFinish(t *testing.T) {
	r := newStreamRig(t, 3, StreamInfo{IsEvents: true})
	r.streams[0].Pin()
	r.streams[1].SetFlowing(true)
	r.n = r.n.Add(time.Minute)
	r.p.DrainStreams("w", r.n, r.n.Add(20*time.Second))
	r.b.TendStreams(r.n.Add(17*time.Second), 0)
	if r.ended != 1 {
		t.Errorf("%d have ended, want only the idle one", r.ended)
	}
}

func TestDrainLeavesAnAnswerUntilItFallsSilent(t *testing.T) {
	r := newStreamRig(t, 1, StreamInfo{IsEvents: true})
	r.p.DrainStreams("w", r.n, r.n.Add(20*time.Second))
	r.streams[0].SetFlowing(true)
	r.b.TendStreams(r.n.Add(5*time.Minute), 0)
	early := r.ended
	r.streams[0].SetFlowing(false)
	r.b.TendStreams(r.n.Add(6*time.Minute), 0)
	if early != 0 || r.ended != 1 {
		t.Errorf("%d have ended while events came, and %d in all", early, r.ended)
	}
}

func TestReplacedProcessMovesNoStream(t *testing.T) {
	r := newStreamRig(t, 100, StreamInfo{})
	r.b.StopMovingStreams()
	r.n = r.n.Add(minMoveAge)
	r.saturate(10*time.Second, 9500*time.Microsecond)
	moved := r.ended
	r.b.DrainAllStreams(r.n, r.n.Add(30*time.Second))
	r.b.TendStreams(r.n.Add(time.Second), 0)
	first := r.ended
	r.b.TendStreams(r.n.Add(27*time.Second), 0)
	if moved != 0 ||
		first == 0 ||
		first > 20 ||
		r.ended != 100 {
		t.Errorf("%d have moved, %d have ended in the first second, and %d in all", moved, first, r.ended)
	}
}

// Its client might send the request again, while the worker is still at it.
func TestSilentAnswerToACallIsNeverEndedEarly(t *testing.T) {
	r := newStreamRig(t, 1, StreamInfo{IsEvents: true, IsCall: true})
	r.n = r.n.Add(time.Hour)
	r.p.DrainStreams("w", r.n, r.n.Add(20*time.Second))
	r.b.TendStreams(r.n.Add(time.Minute), 0)
	if r.ended != 0 || r.streams[0].isMovable(r.n) {
		t.Error("it has ended, or may move")
	}
}

func TestYoungSubscriberLeavesTheOnlyWorkerOnceItIsSilent(t *testing.T) {
	r := newStreamRig(t, 2, StreamInfo{IsEvents: true, IsAnnounced: true})
	settings := DefaultSettings()
	settings.IsAlone = true
	r.p.Configure(settings)
	r.p.DrainStreams("w", r.n, r.n.Add(30*time.Second))
	r.streams[0].NoteSent(r.n.Add(2 * time.Second))
	r.b.TendStreams(r.n.Add(3*time.Second), 0)
	if r.ended != 1 || r.streams[0].index < 0 {
		t.Errorf("%d have ended, want only the silent one", r.ended)
	}
}
