package balancer

import (
	"time"

	"meshnode/balancer/streams"
)

const (
	// How often streams are looked after, while they carry messages or end, and else.
	activeStreamInterval, idleStreamInterval = 100 * time.Millisecond, time.Second
	// minMoveAge keeps a client from being moved again at once.
	minMoveAge = 5 * time.Second
	// FinishTime is for how long after its start an event stream may be a finite answer.
	FinishTime = 30 * time.Second
	// minGoodbye and maxGoodbye bound the time that a client has to notice the end of its stream.
	minGoodbye, maxGoodbye = time.Second, 30 * time.Second
)

// StreamCounts are totals over all apps.
type StreamCounts struct {
	Drained uint64 // ended because their worker or this node stops
	Moved   uint64 // ended because their worker was overloaded
	Held    uint64 // times that a client's messages have waited for such a worker
}

// CountStreams returns the totals since the start.
func (b *Balancer) CountStreams() StreamCounts {
	return StreamCounts{Drained: b.totals.drainedStreams.Load(), Moved: b.totals.movedStreams.Load(), Held: b.totals.heldReads.Load()}
}

// StreamsChanged receives when TendStreams is due earlier than it has said.
func (b *Balancer) StreamsChanged() <-chan struct{} { return b.totals.streamsChanged }

func (m *streamManager) watch() {
	if m.isWatched {
		return
	}
	m.isWatched = true
	m.totals.streaming.Store(m, nil)
	m.totals.signalStreams()
}

func (t *totals) signalStreams() {
	select {
	case t.streamsChanged <- struct{}{}:
	default:
	}
}

// TendStreams measures the streams of all apps, and ends those that are due. It returns when to call it again, or 0 if there are none.
func (b *Balancer) TendStreams(now time.Time, rand uint64) (next time.Duration) {
	for m := range b.totals.streaming.Range {
		if m.(*streamManager).tend(now, rand) {
			next = activeStreamInterval
		} else if next == 0 {
			next = idleStreamInterval
		}
	}
	return next
}

// DrainStreams ends a worker's streams between start and deadline, or with "" those that this node has forwarded. Answers stay.
func (p *Picker) DrainStreams(worker string, start, deadline time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.streams.drain(worker, start, deadline)
}

func (m *streamManager) drain(worker string, start, deadline time.Time) {
	set := &m.forwarded
	if worker != "" {
		w := m.ledger.workers[worker]
		if w == nil {
			return
		}
		set = &w.streams
	}
	set.drain = streams.NewDrain(len(set.open), start, deadline)
	m.totals.signalStreams()
}

// DrainAllStreams is DrainStreams for all streams that cross this process.
func (b *Balancer) DrainAllStreams(start, deadline time.Time) {
	for _, p := range b.all() {
		p.mu.Lock()
		p.streams.drainAll(start, deadline)
		p.mu.Unlock()
	}
	b.totals.signalStreams()
}

func (m *streamManager) drainAll(start, deadline time.Time) {
	m.forwarded.drain = streams.NewDrain(len(m.forwarded.open), start, deadline)
	for _, w := range m.ledger.workers {
		w.streams.drain = streams.NewDrain(len(w.streams.open), start, deadline)
	}
}

// StopMovingStreams is for a process that no longer hears how busy the workers are.
func (b *Balancer) StopMovingStreams() { b.totals.keepsStreams.Store(true) }

// CountStreams returns how many of a worker's Open connections are streams, and how many of those are not ending yet.
func (p *Picker) CountStreams(worker string) (all, staying int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := p.ledger.workers[worker]
	if w == nil {
		return 0, 0
	}
	return w.streams.count + w.ending, len(w.streams.open)
}

func (m *streamManager) tend(now time.Time, rand uint64) (isActive bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	mean := m.findMeanUtilization()
	isActive = m.drainSet(&m.forwarded, mean, now)
	for _, w := range m.ledger.workers {
		if w.measureStreams(now) {
			isActive = true
			m.noteWork(w, now)
		}
		if m.drainSet(&w.streams, mean, now) {
			isActive = true
			continue
		}
		m.move(w, streams.Load{Utilization: w.findUtilization(), Share: w.streams.share, Mean: mean}, now, rand)
	}
	if m.ledger.streams+m.forwarded.count == 0 {
		m.isWatched = false
		m.totals.streaming.Delete(m)
	}
	return isActive
}

// noteWork keeps the reports of workers and peers coming while streams are all that an app has.
func (m *streamManager) noteWork(w *workerState, now time.Time) {
	if w.gate.loop.cost == 0 {
		return
	}
	m.used.markActive(now)
	if w.streams.share >= busyShare/4 {
		m.totals.placing.markActive(now)
	}
	if w.streams.sentAt.Equal(now) { // no request is to blame for the time between two reports of this loop
		m.tracker.NotePulse(w.ID, now)
	}
}

// findMeanUtilization is over the workers that new streams would get, here and on peers. It is 1 if there are none.
func (m *streamManager) findMeanUtilization() float64 {
	sum, workers := 0.0, 0
	for _, w := range m.ledger.order {
		if !w.isOutdated(m.set) {
			sum, workers = sum+w.findUtilization(), workers+1
		}
	}
	for peer := range m.peers.serving {
		r := &peer.report
		switch {
		case r.Hung || peer.failures.suspect:
		case r.Streams.IsKnown:
			sum, workers = sum+r.Streams.Utilization*float64(r.Streams.Workers), workers+r.Streams.Workers
		case r.Long < r.Ready: // otherwise it may have streams for which its record had no room
			workers += r.Ready
		}
	}
	if workers == 0 {
		return 1
	}
	return sum / float64(workers)
}

// IsAnswer reports whether an event stream may be an answer that its client cannot resume, as from a language model. It needs no lock.
func (s *Stream) IsAnswer(now time.Time) bool {
	if !s.info.IsEvents || s.info.IsAnnounced {
		return false
	}
	return s.info.IsCall || s.isFlowing.Load() || now.Sub(s.info.Now) < FinishTime
}

// IsYoungAndSpeaking reports whether a subscription looks like an answer all the same. It needs no lock.
func (s *Stream) IsYoungAndSpeaking(now time.Time) bool {
	const longestPause = 2 * time.Second
	age, sentAt := now.Sub(s.info.Now), time.Duration(s.sentAt.Load())
	return s.info.IsEvents &&
		age < FinishTime &&
		sentAt > 0 &&
		age-sentAt < longestPause
}

// mayFinish reports whether a subscription may yet be carrying an answer, because it is young or belongs to a session of MCP.
func (s *Stream) mayFinish(now time.Time) bool {
	return s.info.IsEvents && (now.Sub(s.info.Now) < FinishTime || s.isPinned.Load())
}

func (s *Stream) end(goodbye time.Duration, now time.Time) {
	s.unlist()
	s.info.End(now.Add(min(max(goodbye, minGoodbye), maxGoodbye)))
}

// drainSet reports whether the set is being drained.
func (m *streamManager) drainSet(set *streamSet, utilization float64, now time.Time) bool {
	if set.drain == nil || len(set.open) == 0 {
		return false
	}
	due, isEnding := set.drain.CountDue(len(set.open), utilization, now), set.drain.IsEnding(now)
	for i := len(set.open) - 1; i >= 0 && due > 0; i-- {
		s := set.open[i]
		mayFinish := s.mayFinish(now)
		if m.set.IsAlone { // the news is in the successor's memory by now
			mayFinish = s.IsYoungAndSpeaking(now)
		}
		if s.IsAnswer(now) || (mayFinish && !isEnding) {
			continue
		}
		s.end(set.drain.TimeLeft(now), now)
		m.totals.drainedStreams.Add(1)
		due--
	}
	return true
}

func (s *Stream) countRate(now time.Time) float64 {
	return float64(s.messages.Load()) / max(now.Sub(s.info.Now).Seconds(), 1)
}

func (s *Stream) isMovable(now time.Time) bool {
	if s.info.IsPinned || s.isPinned.Load() {
		return false
	}
	return now.Sub(s.info.Now) >= minMoveAge && !s.mayFinish(now) && !s.IsAnswer(now)
}

// move ends some streams of an overloaded worker. They are chosen by chance among those that carry messages.
func (m *streamManager) move(w *workerState, load streams.Load, now time.Time, rand uint64) {
	set := &w.streams
	if !m.set.leastLoad() || m.set.Rolling { // a rollout moves them anyway, and a canary's clients stay with their release
		return
	}
	if m.totals.keepsStreams.Load() {
		return
	}
	part, left := set.mover.Step(load, now)
	if left == 0 {
		set.credit = 0
		return
	}
	var total float64
	var movable []*Stream
	for _, s := range set.open {
		total += s.countRate(now)
		if s.isMovable(now) && s.messages.Load() > 0 {
			movable = append(movable, s)
		}
	}
	if !m.set.MovesStreams && len(movable) > 0 {
		return
	}
	set.credit += part * total
	for i := 0; i < len(movable) && set.credit > 0; i++ {
		s := movable[(below(rand, len(movable))+i)%len(movable)]
		rate := s.countRate(now)
		if rate <= set.credit+(left-part)*total {
			s.end(maxGoodbye, now)
			m.totals.movedStreams.Add(1)
			set.credit -= rate
		}
	}
}
