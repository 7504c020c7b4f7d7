package balancer

import (
	"math"
	"slices"
	"sync/atomic"
	"time"

	"meshnode/balancer/confine"
	"meshnode/balancer/streams"
)

// This file counts streams, streampacing.go holds their messages back, and streamends.go ends them. streams/DESIGN.md has the why.
const (
	// loopWeight is how many idle streams weigh as much as streams that fill an event loop.
	loopWeight = 4000
	// busyShare is the share of a loop from which its streams leave no time for other clients.
	busyShare = 0.8
	// maxBesideStreams is how many requests such a worker gets without a receipt.
	maxBesideStreams = 16
	// minRequestShare is the least part of a loop's work that is put down to its requests. It bounds the harm of a wrong estimate.
	minRequestShare = 0.25
	// streamMemory is over how long messages are counted.
	streamMemory = loopDecay
)

// StreamInfo describes a response that stays open.
type StreamInfo struct {
	Now time.Time
	// End makes the client reconnect, and waits for it no longer than until the deadline. It is called at most once, with the picker's
	// lock held, so it must not block.
	End      func(deadline time.Time)
	IsPinned bool // its client would come back to the same worker, or lose its session
	IsEvents bool // it may soon finish by itself
	// IsAnnounced means that the request has asked for a subscription, as EventSource does, which reconnects.
	IsAnnounced bool
	IsCall      bool // its request may change something, and so may the next one if the client tries again
}

// Stream is the picker's record of an open WebSocket or event stream.
type Stream struct {
	info      StreamInfo
	set       *streamSet
	index     int // in set.open; -1 once it is ending or over
	messages  atomic.Uint64
	isPinned  atomic.Bool
	isFlowing atomic.Bool
	sentAt    atomic.Int64 // of the worker's last message, as the time since info.Now
	turn      turnState
}

// Pin sets StreamInfo.IsPinned afterwards. It needs no lock.
func (s *Stream) Pin() { s.isPinned.Store(true) }

// NoteReceived counts a read from the client. It needs no lock.
func (s *Stream) NoteReceived() {
	s.messages.Add(1)
	s.set.received.Add(1)
}

// NoteSent counts a read from the worker. It needs no lock.
func (s *Stream) NoteSent(now time.Time) {
	s.messages.Add(1)
	s.sentAt.Store(int64(now.Sub(s.info.Now)))
	s.set.sent.Add(1)
	s.set.streamTime.Add(int64(s.set.noteOutput(now)))
}

// SetFlowing records whether an event stream carries more than a trickle. It needs no lock.
func (s *Stream) SetFlowing(isFlowing bool) { s.isFlowing.Store(isFlowing) }

// noteOutput returns the time since the worker's last message or response. A busy event loop has spent it on this one.
func (s *streamSet) noteOutput(now time.Time) time.Duration {
	const maxWork = 250 * time.Millisecond // a longer time was probably idle
	last := s.outputAt.Swap(now.UnixNano())
	return min(max(time.Duration(now.UnixNano()-last), 0), maxWork)
}

// noteRequestOutput records a receipt or a response.
func (c *claim) noteRequestOutput(now time.Time) {
	if c.worker != nil && c.worker.streams.count > 0 {
		c.worker.streams.requestWork += float64(c.worker.streams.noteOutput(now))
	}
}

// streamManager measures, paces and ends the streams of one app. Its pointers are to parts of the app's picker.
type streamManager struct {
	totals *totals
	used   *activity

	mu        *dirtyMutex // the picker's; guards all below. Only tend takes it, all other methods need it held
	set       *Settings
	ledger    *ledger
	peers     *peerSet
	tracker   *confine.Tracker
	forwarded streamSet
	isWatched bool // it is among totals.streaming
}

// streamSet holds the streams of one worker, or those that this node has forwarded.
type streamSet struct {
	sent, received atomic.Uint64 // by the worker
	outputAt       atomic.Int64  // of its last message or response, in Unix nanoseconds
	streamTime     atomic.Int64  // before its messages, since the last measurement

	reads readGate

	open  []*Stream
	count int // with those that are ending
	// hasSubscribers is set by the first stream that waits for news, as opposed to a long answer.
	hasSubscribers bool
	streamMeter
	drain  *streams.Drain
	mover  streams.Mover
	credit float64 // messages a second that are due to move
}

// streamMeter holds averages over streamMemory.
type streamMeter struct {
	measuredAt          time.Time
	lastSent, lastTaken uint64
	sentAt              time.Time // when the worker was last seen to send

	sentRate, takenRate     float64
	streamWork, requestWork float64 // time before the worker's messages, and before its responses
	meanOpen                float64
	fraction                float64 // of the event loop's work that is for streams
	share                   float64 // of the event loop's time
}

// BecomeStream records that the claim's response stays open. The claim is given back as usual.
func (r PickResult) BecomeStream(info StreamInfo) *Stream {
	p, c := r.picker, r.claim
	if c == nil {
		return &Stream{set: &streamSet{}}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.streams.add(c, info)
}

func (m *streamManager) add(c *claim, info StreamInfo) *Stream {
	set := &m.forwarded
	if c.worker != nil {
		set = &c.worker.streams
	}
	s := &Stream{info: info, set: set, index: -1}
	if c.flags.done || c.flags.ended || c.stream != nil {
		return s
	}
	if c.worker != nil {
		m.ledger.makeLong(c)
		m.ledger.streams++
		set.hasSubscribers = set.hasSubscribers || !info.IsEvents || info.IsAnnounced
	}
	if set.count == 0 {
		set.measuredAt, set.meanOpen = info.Now, 0
	}
	c.stream, s.index = s, len(set.open)
	set.open, set.count = append(set.open, s), set.count+1
	m.watch()
	return s
}

// unlist takes a stream out of those that can still be ended.
func (s *Stream) unlist() {
	if s.index < 0 {
		return
	}
	open := s.set.open
	last := open[len(open)-1]
	open[s.index], last.index = last, s.index
	open[len(open)-1], s.index = nil, -1
	s.set.open = open[:len(open)-1]
}

func (l *ledger) releaseStream(c *claim) {
	c.stream.unlist()
	c.stream.set.count--
	if c.worker != nil {
		l.streams--
	}
}

func (w *workerState) findUtilization() float64 {
	m := &w.gate.loop
	if m.active == 0 {
		return 0
	}
	return m.active / (m.active + m.idle)
}

// measureStreams reports whether the worker's streams carry about a message a second, or more.
func (w *workerState) measureStreams(now time.Time) (isActive bool) {
	s := &w.streams
	sent, taken := s.sent.Load(), s.received.Load()
	newSent, newTaken := float64(sent-s.lastSent), float64(taken-s.lastTaken)
	if newSent > 0 {
		s.sentAt = now
	}
	decay := math.Exp(-float64(now.Sub(s.measuredAt)) / float64(streamMemory))
	if s.count == 0 {
		decay = 0
	}
	s.sentRate, s.takenRate = decay*s.sentRate+newSent, decay*s.takenRate+newTaken
	s.streamWork, s.requestWork = decay*s.streamWork+float64(s.streamTime.Swap(0)), decay*s.requestWork
	s.meanOpen = decay*s.meanOpen + (1-decay)*float64(len(s.open))
	s.measuredAt, s.lastSent, s.lastTaken = now, sent, taken
	isActive = s.count > 0 && s.sentRate+s.takenRate >= 1
	switch {
	case !isActive:
		s.fraction = 0
	case 4*s.sentRate >= s.takenRate:
		s.fraction = s.streamWork / max(s.streamWork+s.requestWork, 1)
	default: // it answers few messages, so only their number is known
		s.fraction = min(s.takenRate/(s.takenRate+w.gate.loop.requests), 1-minRequestShare)
	}
	s.share = s.fraction * w.findUtilization()
	return isActive
}

// weigh returns the streams' weight, in idle ones. Those that are too new to be measured have the usual weight.
func (s *streamSet) weigh(usual int) int {
	const step = 1.0 / 64 // a loop's noise below that would only make reports differ
	open := float64(len(s.open))
	measured := loopWeight * math.Floor(s.share/step) * step * min(open/max(s.meanOpen, 1), 1)
	return s.count + int(measured) + int(math.Round(max(open-s.meanOpen, 0)))*(usual-1)
}

// findUsualWeight returns the mean weight of the app's streams, here and on peers. A burst of new ones would otherwise all go to the worker
// that was least busy before them.
func (m *streamManager) findUsualWeight() int {
	weight, count := 0, 0.0
	for _, w := range m.ledger.order {
		measured := min(w.streams.meanOpen, float64(w.streams.count))
		weight, count = weight+w.streams.weigh(1)-w.streams.count+int(measured), count+measured
	}
	for peer := range m.peers.serving {
		r := &peer.report.Streams
		if r.Workers > 0 {
			weight, count = weight+r.Weight, count+float64(r.Open)
		}
	}
	return max(int(float64(weight)/max(count, 1)), 1)
}

func (w *workerState) isOutdated(set *Settings) bool {
	return set.Newest != 0 && w.Release != set.Newest
}

// weigh returns the load by which least_load compares workers for the present client.
func (v *view) weigh(w *workerState) int {
	if v.info.IsStream {
		return (w.load()-w.streams.count)*v.usualWeight + w.streams.weigh(v.usualWeight)
	}
	if w.mayBeBlockedByStream() {
		return w.load() - w.streams.count + 1
	}
	return w.load() - w.streams.count
}

// mayBeBlockedByStream reports whether the worker may serve one client at a time, as gunicorn's do by default.
func (w *workerState) mayBeBlockedByStream() bool {
	return w.streams.count == 1 && w.gate.loop.cost == 0
}

// countIdleStreams returns how many local streams cost a request nothing.
func (l *ledger) countIdleStreams() int {
	idle := l.streams
	for i := 0; idle > 0 && i < len(l.order); i++ {
		if l.order[i].mayBeBlockedByStream() {
			idle--
		}
	}
	return idle
}

// shouldSpare reports whether the present client is better off with another worker.
func (v *view) shouldSpare(w *workerState) bool {
	return (w.streams.share >= busyShare || (v.info.IsStream && w.isOutdated(v.set))) &&
		v.set.leastLoad()
}

func (v *view) shouldSparePeer(p *peerApp) bool {
	s := &p.report.Streams
	return s.IsKnown &&
		(s.IsBusy || (v.info.IsStream && s.Workers == 0)) &&
		v.set.leastLoad()
}

// StreamReport is what a peer says about the streams of one app. The zero value means that it has none, or does not tell them apart.
type StreamReport struct {
	IsKnown bool
	IsBusy  bool // streams fill the event loops of all its ready workers
	Open    int  // those that cost a request nothing; they are part of Report.Long

	// These are of the workers that a rollout is not about to replace:
	Workers     int
	Weight      int // of their streams, in idle ones
	Utilization float64
}

func (m *streamManager) report() StreamReport {
	l, set := m.ledger, m.set
	if l.streams == 0 && set.Newest == 0 {
		return StreamReport{}
	}
	usual := m.findUsualWeight()
	r := StreamReport{IsKnown: true, IsBusy: len(l.order) > 0, Open: l.countIdleStreams()}
	for _, w := range l.order {
		r.IsBusy = r.IsBusy && w.streams.share >= busyShare
		if !w.isOutdated(set) {
			r.Workers, r.Weight = r.Workers+1, r.Weight+w.streams.weigh(usual)
			r.Utilization += w.findUtilization()
		}
	}
	const steps = 32
	r.Utilization = math.Floor(steps*r.Utilization/float64(max(r.Workers, 1))) / steps
	return r
}

// adjustForStreams returns a node's load as it counts for the present client.
func (v *view) adjustForStreams(l Load, r StreamReport, ready int) Load {
	l.Streams = min(float64(r.Open), l.Long)
	l.Long -= l.Streams
	switch {
	case !v.info.IsStream:
	case r.Workers == 0:
		l.Long, l.Streams = l.Long+l.Streams, 0
	default: // as if all its workers were like those that get the stream
		l.Long, l.Streams = l.Long+float64(r.Weight)/float64(v.usualWeight)*float64(ready)/float64(r.Workers), 0
	}
	return l
}

// TimeSinceStreamed returns for how long a worker has sent nothing on its streams. isKnown is false if it never has.
func (p *Picker) TimeSinceStreamed(worker string, now time.Time) (silence time.Duration, isKnown bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.ledger.workers[worker]
	if w == nil || w.streams.sentAt.IsZero() {
		return 0, false
	}
	return now.Sub(w.streams.sentAt), true
}

// HasSubscribers reports whether visitors have opened a WebSocket or a lasting event stream on a worker.
func (p *Picker) HasSubscribers(worker string, now time.Time) bool {
	const longestAnswer = 45 * time.Second
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.ledger.workers[worker]
	if w == nil {
		return false
	}
	set := &w.streams
	set.hasSubscribers = set.hasSubscribers || slices.ContainsFunc(set.open, func(s *Stream) bool {
		return now.Sub(s.info.Now) > longestAnswer && (!s.info.IsCall || !s.isFlowing.Load())
	})
	return set.hasSubscribers
}
