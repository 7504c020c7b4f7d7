package confine

import "time"

// A costly route is flooded if it alone asks for more time than all workers have. Waits cannot show that, because a route that fits has
// long queues by chance. So servers tell each other their demand, but only while such requests wait.
const (
	demandInterval = 200 * time.Millisecond
	maxDemands     = 16
	// Fewer requests a second are often chance, unless they have to wait for long.
	minFlood, floodWait = 10, 3 * time.Second
	// longWait shows that more confined requests come than fit. Shorter waits happen by chance, and renew no verdict.
	longWait = 3 * time.Second
)

// NoteArrival counts a request of this server's own clients. Call it once, after Classify.
func (t *Tracker) NoteArrival(r *Request, now time.Time) {
	r.route.arrivalsNow++
	if r.verdict != nil && r.verdict.Harm == Slows {
		r.verdict.load.addArrival(now)
	}
	if r.verdict != nil && r.verdict.Harm == Occupies {
		r.route.floodKey, r.route.floodedAt = r.verdict.Key, now
	} else if t.isCostly(r) {
		r.route.client.addVote(r.findClientKey())
		r.route.host.addVote(r.listKeys()[scopeSection])
	}
}

func (t *Tracker) isCostly(r *Request) bool {
	return r.isHeavy ||
		(t.settings.Concurrency > 0 &&
			r.route.usual >= slowTime &&
			t.routes.hasQuickTraffic() &&
			!t.routes.isMain(r.route))
}

// majority finds the key of more than two thirds of the recent requests.
type majority struct {
	key  string
	lead int
}

func (m *majority) addVote(key string) {
	const maxLead = 16
	switch {
	case key == m.key:
		m.lead = min(m.lead+1, maxLead)
	case m.lead > 2:
		m.lead -= 2
	default:
		m.key, m.lead = key, 1
	}
}

func (m *majority) exists() bool { return m.lead > 3 }

// findClientKey avoids the client's whole section where it can, because the demand of other routes would count there too.
func (r *Request) findClientKey() string {
	if r.listKeys()[scopePath] == "" && !r.route.isSection {
		return r.listKeys()[scopeOwnPath]
	}
	return r.listKeys()[scopeClient]
}

// findFloodKey returns the narrowest key that has most of the route's requests, or "" if this request is not among those.
func (r *Request) findFloodKey() string {
	keys, route := r.listKeys(), r.route
	switch {
	case route.client.exists() && route.client.key == r.findClientKey():
		return route.client.key
	case route.client.exists(), route.host.exists() && route.host.key != keys[scopeSection]:
		return ""
	case route.isSection:
		return keys[scopeSection]
	case route.host.exists():
		return keys[scopeRoute]
	}
	return keys[scopeAllHosts]
}

// NoteWait records that a request has found no free worker for so long. workers counts the ready ones of all servers.
func (t *Tracker) NoteWait(r *Request, waited time.Duration, isRefused bool, workers func() int, now time.Time) {
	route := r.route
	if r.verdict != nil && r.verdict.Harm == Slows {
		r.verdict.load.fits = t.wouldFit(r.verdict, workers, now)
	}
	switch {
	case waited < slowTime || t.settings.Off:
	case r.verdict != nil &&
		!r.verdict.load.fits &&
		(isRefused || waited >= longWait):
		t.renewVerdict(r, workers, now)
	case r.verdict != nil:
	case t.isCostly(r) && r.findFloodKey() != "":
		route.floodKey, route.floodedAt = r.findFloodKey(), now
		if now.Sub(t.servers[t.self].at) >= demandInterval {
			t.onChange()
		}
		requests, slots := t.sumDemand(route.floodKey, 3*demandInterval, now)
		if (requests >= minFlood || waited >= floodWait) && requests*route.cost.Seconds() > float64(max(slots, workers())) {
			t.confineLoad(Record{Key: route.floodKey, Harm: Occupies, Limit: max(t.settings.Concurrency-1, 1)}, now)
		}
	}
}

func (t *Tracker) renewVerdict(r *Request, workers func() int, now time.Time) {
	rec := r.verdict
	if rec.Harm.IsFatal() || now.Sub(rec.changedAt) < loadTerm/3 {
		return
	}
	isHarmful := r.route.usual < middleMemory // longer ones are rather polls than queries
	if rec.Harm == Occupies {
		requests, slots := t.sumDemand(rec.Key, 2*ReportInterval, now)
		isHarmful = requests*r.route.cost.Seconds() > float64(max(slots, workers()))
	}
	if isHarmful {
		rec.HasLasted = true
		t.publish(rec, loadTerm, now)
	}
}

// sumDemand returns the requests a second for a key, and the slots of the servers that report.
func (t *Tracker) sumDemand(key string, maxAge time.Duration, now time.Time) (requests float64, slots int) {
	for _, s := range t.servers {
		slots += s.slots
		if now.Sub(s.at) <= maxAge {
			requests += s.demand[key]
		}
	}
	return requests, slots
}

func (t *Tracker) listDemand(now time.Time) map[string]float64 {
	demand, fade := make(map[string]float64), fadeFactor(now.Sub(t.checkedAt), shortMemory)
	for _, r := range t.routes.byName {
		if r.floodKey != "" && now.Sub(r.floodedAt) < ReportInterval && len(demand) < maxDemands {
			demand[r.floodKey] += fade * r.arrivalsNow
		}
	}
	for key, rec := range t.records {
		if rec.Confined && rec.Harm == Slows {
			demand[key] = rec.load.measureRate(now)
		}
	}
	return demand
}
