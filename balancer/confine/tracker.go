package confine

import (
	"slices"
	"time"
)

const (
	checkInterval = 50 * time.Millisecond
	// restTime is a little less than the time without requests after which event loops stop reporting.
	restTime = 4 * time.Second
)

// Tracker follows the requests of one app on one server. It is not safe for concurrent use.
type Tracker struct {
	self     string
	onChange func()
	settings Settings

	routes  routeTable
	workers map[string]*worker
	order   []*worker // so that no result depends on the order of a map
	records map[string]*record
	servers map[string]serverReport
	slots   []string             // of this server, sorted
	keptFor map[string]time.Time // until when a slot is reserved

	readyAt               map[string]time.Time // when a slot last had a ready worker; zero if since the last SetSlots
	checkedAt, awakeSince time.Time
	crashes               float64 // that no verdict explains; fades with longMemory
	droppedRecords        uint64
}

// Settings are what a Tracker needs to know of its app.
type Settings struct {
	Off         bool   // nothing is confined; costs are still measured
	Release     uint64 // the last one that was rolled out
	IsReplacing bool   // a rollout replaces workers, and is not held
	Concurrency int    // how many requests a worker without an event loop serves at once; 0 if unknown
	Canary      string // the servers of a canary, with a space before and after each name
}

// worker is one process on this server.
type worker struct {
	id     string
	newest *Request // of the open requests
	served int

	confined     []*Request
	mostConfined peak        // in the last moments
	holds        []time.Time // places of confined requests that stay taken until then

	answers map[*route]*answer

	hasPulse  bool
	firstSign time.Time
	lastSign  time.Time     // that its event loop runs
	silence   time.Duration // ended by a report at lastSign, and not yet charged to a request
	resumedAt time.Time     // end of the last long silence
	silentFor int           // checks in a row that found it blocked
	blamed    []*record     // for that, at blamedAt
	accused   *record       // is convicted if the loop stays blocked
	blamedAt  time.Time

	lost    []*Request // closed without a response, up to lostAt
	lostAt  time.Time
	last    Request // answered at lastEnd
	lastEnd time.Time
}

// NewTracker returns the tracker of the server self. onChange is called when the other servers should get a new Report.
func NewTracker(self string, onChange func()) *Tracker {
	return &Tracker{self: self, onChange: onChange, workers: make(map[string]*worker), records: make(map[string]*record),
		servers: make(map[string]serverReport), keptFor: make(map[string]time.Time), readyAt: make(map[string]time.Time)}
}

// Configure applies the settings. What was proven against a release holds for the next until that has responded twice.
func (t *Tracker) Configure(s Settings) {
	isNewRelease := s.Release != t.settings.Release
	for key, rec := range t.records {
		isFatal := rec.Confined && rec.Harm.IsFatal() && !rec.IsFormer
		switch {
		case s.Off, isNewRelease &&
			!isFatal, rec.IsOnlyCanary && s.Canary == "" && !isNewRelease:
			delete(t.records, key)
		case isNewRelease:
			rec.IsFormer, rec.IsOnlyCanary, rec.answers = true, false, 0
		case isFatal && s.IsReplacing && !t.settings.IsReplacing:
			rec.awaitsRollout, rec.resumesAt = true, time.Time{}
		}
	}
	t.settings = s
}

// Class is what is known of a request before it runs.
type Class struct {
	Harm         Harm          // empty unless it is confined
	Key          string        // under which it is confined
	Route        uint32        // identifies its route on this server
	Cost         time.Duration // for which it is expected to keep a worker from others
	IsHeavy      bool          // it blocks an event loop for long, while quick requests come too
	SparesCanary bool          // it ends workers of the stable release too
}

// Classify must be called before each attempt to place a request.
func (t *Tracker) Classify(r *Request) Class {
	if r.route == nil {
		r.route = t.routes.findRoute(r)
	}
	r.isHeavy = r.route.heavyShare > 0.5 && t.routes.hasQuickTraffic() && !t.routes.isMain(r.route)
	r.verdict = nil
	if len(t.records) > 0 {
		r.verdict = t.findVerdict(r)
	}
	c := Class{Route: r.route.id, Cost: r.route.cost, IsHeavy: r.isHeavy}
	if r.verdict != nil {
		c.Harm, c.Key = r.verdict.Harm, r.verdict.Key
		c.SparesCanary = t.settings.Canary != "" && c.Harm.IsFatal() && !r.verdict.IsOnlyCanary
	}
	return c
}

func (t *Tracker) findWorker(id string) *worker {
	w := t.workers[id]
	if w == nil {
		w = &worker{id: id, answers: make(map[*route]*answer)}
		t.workers[id], t.order = w, append(t.order, w)
	}
	return w
}

// Start records that a local worker has got the request. Finish must follow.
func (t *Tracker) Start(r *Request, workerID string, now time.Time) {
	w := t.findWorker(workerID)
	if w.served == 0 {
		w.firstSign = now
	}
	w.served++
	if w.newest == nil {
		w.lastSign, w.silence = now, 0
	} else {
		w.newest.next = r
	}
	r.worker, r.startedAt, r.loopTime, r.hasBlocked = w, now, 0, false
	beside := w.countConfined(now)
	if beside >= w.mostConfined.n || now.Sub(w.mostConfined.at) > 2*slowTime {
		w.mostConfined = peak{beside, now}
	}
	r.besideLately = w.mostConfined.n
	r.prev, r.next, w.newest = w.newest, nil, r
	r.route.open++
	r.route.starts++
	r.route.startsNow++
	if r.verdict != nil {
		w.confined = append(w.confined, r)
	}
}

// NotePulse records a report of a worker's event loop.
func (t *Tracker) NotePulse(workerID string, now time.Time) {
	if t.workers[workerID] == nil {
		t.dropEndedWorkers(now)
	}
	w := t.findWorker(workerID)
	w.silence, w.hasPulse = t.endSilence(w, now), true
}

// NoteReceipt records that the event loop has run the request's handler.
func (t *Tracker) NoteReceipt(r *Request, now time.Time) {
	// A report and a response take different ways, so the report can overtake the response that the loop was busy with.
	const overtaking = 10 * time.Millisecond
	w := r.worker
	if w == nil {
		return
	}
	silence := t.endSilence(w, now)
	if silence < overtaking {
		silence += w.silence
	}
	w.silence, r.loopTime = 0, max(r.loopTime, min(silence, now.Sub(r.startedAt)))
}

func (t *Tracker) measureSilence(w *worker, now time.Time) time.Duration {
	if !w.hasPulse || now.Sub(t.checkedAt) > restTime {
		return 0
	}
	return min(now.Sub(w.lastSign), now.Sub(t.awakeSince))
}

func (t *Tracker) endSilence(w *worker, now time.Time) time.Duration {
	silence := t.measureSilence(w, now)
	if silence >= heavyTime {
		w.resumedAt = now
	}
	w.lastSign, w.silentFor = now, 0
	t.pardonPause(w, now)
	return silence
}

// End says how a request has left its worker.
type End uint8

// The ends.
const (
	Answered  End = iota // the response has begun, whatever its status
	Lost                 // the worker has closed the connection
	Abandoned            // the client or the node has given up
	paused               // its body is slow in coming
)

// Finish records the end of a request. Only the first call after Start counts.
func (t *Tracker) Finish(r *Request, end End, now time.Time) {
	w := r.worker
	if w == nil {
		return
	}
	if end == Answered {
		t.recordAnswer(r, now)
	} else if end == Lost && !r.IsUploading {
		w.keepLost(r, now)
	}
	if r.verdict != nil {
		w.freePlace(r, end, now)
	}
	r.route.open--
	if r.prev != nil {
		r.prev.next = r.next
	}
	if r.next != nil {
		r.next.prev = r.prev
	} else {
		w.newest = r.prev
	}
	r.worker, r.prev, r.next = nil, nil, nil
}

func (t *Tracker) recordAnswer(r *Request, now time.Time) {
	t.NoteReceipt(r, now)
	w, took, cost := r.worker, now.Sub(r.startedAt), r.loopTime
	if !w.hasPulse && t.settings.Concurrency > 0 {
		cost = took / time.Duration(t.settings.Concurrency)
	}
	if r.verdict == nil && r.route.quick >= 1 {
		w.noteAnswer(r, took < r.route.lateTime())
	}
	if r.verdict == nil && r.route.isVictim {
		t.raiseLimits(r.route, r.countConfinedAhead(), now)
	}
	r.route.addSample(r.startedAt, took, cost, r.loopTime >= heavyTime)
	if took < slowTime && r.loopTime < heavyTime && r.verdict == nil {
		r.route.slowSince = time.Time{}
		r.route.quick++
		t.routes.quick++
		t.routes.quickNow++
	}
	w.last.copyFrom(r)
	w.lastEnd = now
	if len(t.records) > 0 {
		t.countAnswer(r, now)
	}
}

// Check looks for harm, if that is due, and reports whether it was. Call it whenever a request looks for a worker.
func (t *Tracker) Check(now time.Time) bool {
	elapsed := now.Sub(t.checkedAt)
	if elapsed < checkInterval {
		return false
	}
	if elapsed > restTime {
		t.awakeSince = now
	}
	t.checkedAt, t.crashes = now, t.crashes*fadeFactor(elapsed, longMemory)
	t.DropExpired(now)
	t.dropEndedWorkers(now)
	for _, w := range t.order {
		t.pauseUploads(w, now)
		t.checkBlocked(w, now)
	}
	t.markVictims()
	t.routes.fade(elapsed, !t.checkSlowdown(now))
	return true
}

// pauseUploads stops following the requests whose bodies are slow, or one client could hold all places of a confined route.
func (t *Tracker) pauseUploads(w *worker, now time.Time) {
	for r, n := w.newest, 0; r != nil && n < maxInspected; n++ {
		older := r.prev
		if r.IsUploading && now.Sub(r.startedAt) >= 2*checkInterval {
			t.Finish(r, paused, now)
		}
		r = older
	}
}

// EndUpload records that the worker has the whole body of a request that it has yet to answer.
func (t *Tracker) EndUpload(r *Request, workerID string, now time.Time) {
	r.IsUploading = false
	if r.worker == nil {
		t.Start(r, workerID, now)
	}
}

func (t *Tracker) dropEndedWorkers(now time.Time) {
	t.order = slices.DeleteFunc(t.order, func(w *worker) bool {
		isGone := w.newest == nil && now.Sub(w.lastSign) > longMemory
		if isGone {
			delete(t.workers, w.id)
		}
		return isGone
	})
}

// CountOverflows returns how often a route or a piece of evidence found no room in its table.
func (t *Tracker) CountOverflows() uint64 { return t.routes.overflow + t.droppedRecords }

// HasSeenRequests reports whether the app is balanced by request.
func (t *Tracker) HasSeenRequests() bool { return !t.checkedAt.IsZero() }
