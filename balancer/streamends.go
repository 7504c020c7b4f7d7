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

func (p *Picker) watchStreams() {
	if p.hasStreams {
		return
	}
	p.hasStreams = true
	p.totals.streaming.Store(p, nil)
	p.totals.signalStreams()
}

func (t *totals) signalStreams() {
	select {
	case t.streamsChanged <- struct{}{}:
	default:
	}
}

// TendStreams measures the streams of all apps, and ends those that are due. It returns when to call it again, or 0 if there are none.
func (b *Balancer) TendStreams(now time.Time, rand uint64) (next time.Duration) {
	for p := range b.totals.streaming.Range {
		if p.(*Picker).tendStreams(now, rand) {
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
	set := &p.forwardedStreams
	if worker != "" {
		w := p.ledger.workers[worker]
		if w == nil {
			return
		}
		set = &w.streams
	}
	set.drain = streams.NewDrain(len(set.open), start, deadline)
	p.totals.signalStreams()
}

// DrainAllStreams is DrainStreams for all streams that cross this process.
func (b *Balancer) DrainAllStreams(start, deadline time.Time) {
	for _, p := range b.all() {
		p.mu.Lock()
		p.forwardedStreams.drain = streams.NewDrain(len(p.forwardedStreams.open), start, deadline)
		for _, w := range p.ledger.workers {
			w.streams.drain = streams.NewDrain(len(w.streams.open), start, deadline)
		}
		p.mu.Unlock()
	}
	b.totals.signalStreams()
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

func (p *Picker) tendStreams(now time.Time, rand uint64) (isActive bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	mean := p.findMeanUtilization()
	isActive = p.drainSet(&p.forwardedStreams, mean, now)
	for _, w := range p.ledger.workers {
		if w.measureStreams(now) {
			isActive = true
			p.noteStreamWork(w, now)
		}
		if p.drainSet(&w.streams, mean, now) {
			isActive = true
			continue
		}
		p.moveStreams(w, streams.Load{Utilization: w.findUtilization(), Share: w.streams.share, Mean: mean}, now, rand)
	}
	if p.ledger.streams+p.forwardedStreams.count == 0 {
		p.hasStreams = false
		p.totals.streaming.Delete(p)
	}
	return isActive
}

// noteStreamWork keeps the reports of workers and peers coming while streams are all that an app has.
func (p *Picker) noteStreamWork(w *workerState, now time.Time) {
	if w.gate.loop.cost == 0 {
		return
	}
	p.used.markActive(now)
	if w.streams.share >= busyShare/4 {
		p.totals.placing.markActive(now)
	}
	if w.streams.sentAt.Equal(now) { // no request is to blame for the time between two reports of this loop
		p.tracker.NotePulse(w.ID, now)
	}
}

// findMeanUtilization is over the workers that new streams would get, here and on peers. It is 1 if there are none.
func (p *Picker) findMeanUtilization() float64 {
	sum, workers := 0.0, 0
	for _, w := range p.ledger.order {
		if !w.isOutdated(&p.set) {
			sum, workers = sum+w.findUtilization(), workers+1
		}
	}
	for peer := range p.peers.serving {
		r := &peer.report
		switch {
		case r.Hung || peer.failures.suspect:
		case r.Streams.IsKnown:
			sum, workers = sum+r.Streams.Utilization*float64(r.Streams.Workers), workers+r.Streams.Workers
		case r.Long < r.Ready: // otherwise it may be an older version, whose streams are not known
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
	return s.info.IsEvents && age < FinishTime && sentAt > 0 && age-sentAt < longestPause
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
func (p *Picker) drainSet(set *streamSet, utilization float64, now time.Time) bool {
	if set.drain == nil || len(set.open) == 0 {
		return false
	}
	due, isEnding := set.drain.CountDue(len(set.open), utilization, now), set.drain.IsEnding(now)
	for i := len(set.open) - 1; i >= 0 && due > 0; i-- {
		s := set.open[i]
		mayFinish := s.mayFinish(now)
		if p.set.IsAlone { // the news is in the successor's memory by now
			mayFinish = s.IsYoungAndSpeaking(now)
		}
		if s.IsAnswer(now) || mayFinish && !isEnding {
			continue
		}
		s.end(set.drain.TimeLeft(now), now)
		p.totals.drainedStreams.Add(1)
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

// moveStreams ends some streams of an overloaded worker. They are chosen by chance among those that carry messages.
func (p *Picker) moveStreams(w *workerState, load streams.Load, now time.Time, rand uint64) {
	set := &w.streams
	if !p.set.leastLoad() || p.set.Rolling { // a rollout moves them anyway, and a canary's clients stay with their release
		return
	}
	if p.totals.keepsStreams.Load() {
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
	if !p.set.MovesStreams && len(movable) > 0 {
		return
	}
	set.credit += part * total
	for i := 0; i < len(movable) && set.credit > 0; i++ {
		s := movable[(below(rand, len(movable))+i)%len(movable)]
		rate := s.countRate(now)
		if rate <= set.credit+(left-part)*total {
			s.end(maxGoodbye, now)
			p.totals.movedStreams.Add(1)
			set.credit -= rate
		}
	}
}
