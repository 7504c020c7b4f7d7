package balancer

import (
	"time"

	"meshnode/balancer/confine"
	"meshnode/balancer/fairness"
)

// RecordLoss records that the worker has closed the connection without a response.
func (r PickResult) RecordLoss(now time.Time) {
	if r.claim == nil {
		return
	}
	r.picker.mu.Lock()
	defer r.picker.mu.Unlock()
	r.picker.confiner.finish(r.claim, confine.Lost, now)
}

// RecordBodyEnd records that the worker has got the rest of the request's body.
func (r PickResult) RecordBodyEnd(now time.Time) {
	if r.claim == nil {
		return
	}
	r.picker.mu.Lock()
	defer r.picker.mu.Unlock()
	if r.claim.subject != nil {
		r.picker.confiner.tracker.EndUpload(r.claim.subject, r.claim.worker.ID, now)
	}
}

func (p *Picker) startRequest(c *claim) {
	v := &p.view
	c.flags.confined, c.flags.heavy, c.client = v.info.class.Harm != "", v.info.class.IsHeavy, fairness.HashClient(v.info.Client)
	if p.queues.meter != nil {
		p.queues.meter.AddServed(v.info.class.Cost)
	}
	c.flags.yields = v.key.targets.yields()
	p.confiner.start(c, &v.info)
}

func (c *confiner) start(request *claim, info *PickInfo) {
	if request.worker == nil || info.Subject == nil {
		return
	}
	request.subject = info.Subject
	c.tracker.Start(request.subject, request.worker.ID, info.Now)
	if request.flags.heavy {
		request.worker.heavy++
		c.ledger.heavy++
	}
}

func (c *confiner) finish(request *claim, end confine.End, now time.Time) {
	if request.subject == nil {
		return
	}
	c.tracker.Finish(request.subject, end, now)
	request.subject = nil
	if request.flags.heavy {
		request.worker.heavy--
		c.ledger.heavy--
	}
}

// NotePulse records that a worker's event loop has reported.
func (p *Picker) NotePulse(worker string, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.confiner.tracker.NotePulse(worker, now)
}

// NoteCrash records that a worker has ended by itself, and reports whether it was serving a request. Of whole connections it
// knows only that the app has just had some.
func (p *Picker) NoteCrash(worker, reason string, now time.Time) (wasServing bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	servers := 1 + max(p.peers.count(), p.peers.hosts.count())
	if p.confiner.tracker.NoteCrash(worker, reason, servers, now) {
		return true
	}
	return !p.confiner.tracker.HasSeenRequests() && !p.used.isIdle(now, time.Second)
}

// ReportHarm returns what the peers should know about harmful requests. slots names this node's workers, whether they run or not.
func (p *Picker) ReportHarm(slots []string, now time.Time) confine.Report {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.confiner.addSlots()
	p.confiner.tracker.SetSlots(slots, now)
	return p.confiner.tracker.MakeReport(now)
}

// MergeHarm takes in the result of a peer's ReportHarm.
func (p *Picker) MergeHarm(peer string, report confine.Report, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.confiner.tracker.MergeReport(peer, report, now)
}

// Confinement describes requests that are proven to harm others.
type Confinement struct {
	confine.Record
	Servers []confine.Server // that serve them, if the harm is fatal
	Workers int              // of the app, on all servers
}

// ListConfined returns what is confined, sorted by key.
func (p *Picker) ListConfined(now time.Time) []Confinement {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.confiner.list(now)
}

func (c *confiner) list(now time.Time) (out []Confinement) {
	for _, record := range c.tracker.ListRecords(now) {
		if record.IsProven() {
			servers, total := c.plan(&view{peers: c.peers})
			out = append(out, Confinement{record, servers, total})
		}
	}
	return out
}

// HarmChanged receives when the result of a picker's ReportHarm has changed.
func (b *Balancer) HarmChanged() <-chan struct{} { return b.totals.harmChanged }

func (t *totals) signalHarm() {
	select {
	case t.harmChanged <- struct{}{}:
	default:
	}
}

// CountOverflows returns how often a table for finding harmful requests was full, over all present apps.
func (b *Balancer) CountOverflows() (n uint64) {
	for _, p := range b.all() {
		p.mu.Lock()
		n += p.confiner.tracker.CountOverflows()
		p.mu.Unlock()
	}
	return n
}
