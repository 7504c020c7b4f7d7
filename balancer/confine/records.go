package confine

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"
)

// Harm is what some requests do to the others.
type Harm string

// The kinds of harm. Servers send them to each other.
const (
	Crashes  Harm = "crashes"  // the worker ends
	Blocks   Harm = "blocks"   // the event loop stops
	Occupies Harm = "occupies" // the workers have no time left
	Slows    Harm = "slows"    // other requests wait inside the workers
)

// IsFatal reports whether a single request costs a worker.
func (h Harm) IsFatal() bool { return h == Crashes || h == Blocks }

const (
	maxRecords = 128
	// A record ends so long after its last change.
	fatalTerm, watchTerm, loadTerm, clearedTerm = 5 * time.Minute, time.Minute, 15 * time.Second, 10 * time.Second

	// ReportInterval is how often a server that confines something repeats its Report.
	ReportInterval = 2 * time.Second
)

// Record is the evidence against one key. Of two records for a key, the higher version counts.
type Record struct {
	Key       string `json:"key"`
	Version   uint64 `json:"version"`
	Harm      Harm   `json:"harm"`
	Confined  bool   `json:"confined"`
	Limit     int    `json:"limit"`  // how many such requests a worker bears beside others
	HasLasted bool   `json:"lasted"` // the harm was more than a peak or a pause

	Strikes      int     `json:"strikes"`     // incidents
	Surprise     float64 `json:"surprise"`    // how unlikely they are by chance, as a logarithm
	IsOnlyCanary bool    `json:"only_canary"` // the stable release has had no incident
	IsFormer     bool    `json:"former"`      // only the previous release has had incidents
	// Where the last incident was, how the worker ended, and the result of findSender.
	Node   string `json:"node"`
	Worker string `json:"worker"`
	Detail string `json:"detail"`
	Sender uint32 `json:"sender"`

	Experiment Experiment `json:"trial"`

	// Servers send ages, because their clocks differ.
	Age  time.Duration `json:"age"`
	Term time.Duration `json:"term"`
}

// IsProven reports whether the key is confined, and the user should be told.
func (r *Record) IsProven() bool { return r.Confined && r.HasLasted && !r.IsFormer }

func (r *Record) isNewerThan(other *Record) bool {
	return cmp.Or(cmp.Compare(r.Version, other.Version), r.Strikes-other.Strikes, cmp.Compare(r.Node, other.Node)) > 0
}

type record struct {
	Record
	changedAt  time.Time
	answers    int       // on this server, since changedAt
	allAnswers int       // since the first strike
	limitedAt  time.Time // when it got its present limit
	struckAt   time.Time // since when it has strikes
	load       load

	awaitsRollout bool // it was proven before the rollout began
	resumesAt     time.Time
}

func (r *record) worksMostly() bool { return r.allAnswers > 2*r.Strikes }

// Report is what a server tells the others about one app.
type Report struct {
	Release uint64   `json:"release"`
	Slots   int      `json:"slots"` // its workers, whether they run or not
	Records []Record `json:"records"`
	// Demand is the requests a second of its own clients, for the costly routes that have to wait.
	Demand map[string]float64 `json:"demand"`
}

// IsEmpty reports whether the report need not be sent.
func (r Report) IsEmpty() bool { return len(r.Records)+len(r.Demand) == 0 }

type serverReport struct {
	slots  int
	demand map[string]float64
	at     time.Time
}

func (t *Tracker) findVerdict(r *Request) (found *record) {
	for s, key := range r.listKeys() {
		rec := t.records[key]
		if rec == nil ||
			!rec.Confined ||
			r.isExempt(s) ||
			(rec.IsOnlyCanary && r.IsStable) ||
			(rec.Harm == Occupies && r.route.works() && !t.isCostly(r)) {
			continue
		}
		if found == nil || rec.Harm.IsFatal() { // the widest, so that the narrower ones expire
			found = rec
		}
	}
	return found
}

// findOrAddRecord makes room by dropping the oldest record that confines nothing. It returns nil if there is none.
func (t *Tracker) findOrAddRecord(key string) *record {
	if t.settings.Off || t.records[key] != nil {
		return t.records[key]
	}
	if len(t.records) >= maxRecords {
		t.droppedRecords++
		spare := slices.DeleteFunc(slices.Collect(maps.Values(t.records)), func(rec *record) bool { return rec.Confined })
		if len(spare) == 0 {
			return nil
		}
		delete(t.records, slices.MinFunc(spare, func(a, b *record) int {
			return cmp.Or(a.changedAt.Compare(b.changedAt), cmp.Compare(a.Key, b.Key))
		}).Key)
	}
	t.records[key] = &record{Record: Record{Key: key}}
	return t.records[key]
}

func (t *Tracker) publish(rec *record, term time.Duration, now time.Time) {
	rec.Version++
	rec.Term, rec.changedAt, rec.answers = term, now, 0
	t.onChange()
}

// clearRecord keeps the record for a while, or another server's older version would bring the blame back.
func (t *Tracker) clearRecord(rec *record, now time.Time) {
	*rec = record{Record: Record{Key: rec.Key, Version: rec.Version}}
	t.publish(rec, clearedTerm, now)
}

// DropExpired ends the records and reservations whose time is over.
func (t *Tracker) DropExpired(now time.Time) {
	maps.DeleteFunc(t.records, func(_ string, rec *record) bool { return now.Sub(rec.changedAt) >= rec.Term })
	maps.DeleteFunc(t.servers, func(_ string, s serverReport) bool { return now.Sub(s.at) > 5*ReportInterval })
	maps.DeleteFunc(t.keptFor, func(_ string, until time.Time) bool { return !now.Before(until) })
}

func (t *Tracker) runsCanary(node string) bool {
	return strings.Contains(t.settings.Canary, " "+node+" ")
}

// ListRecords returns all records, sorted by key.
func (t *Tracker) ListRecords(now time.Time) (records []Record) {
	t.DropExpired(now)
	for _, key := range slices.Sorted(maps.Keys(t.records)) {
		rec := t.records[key]
		rec.Age = now.Sub(rec.changedAt)
		records = append(records, rec.Record)
	}
	return records
}

// MakeReport returns what the other servers need to know.
func (t *Tracker) MakeReport(now time.Time) Report {
	demand := t.listDemand(now)
	t.servers[t.self] = serverReport{len(t.slots), demand, now}
	records := slices.DeleteFunc(t.ListRecords(now), func(r Record) bool { return !r.Confined && r.Age > 2*ReportInterval })
	return Report{Release: t.settings.Release, Slots: len(t.slots), Records: records, Demand: demand}
}

// MergeReport takes in another server's report.
func (t *Tracker) MergeReport(server string, report Report, now time.Time) {
	if report.Release != t.settings.Release {
		return
	}
	t.servers[server] = serverReport{report.Slots, report.Demand, now}
	for _, theirs := range report.Records {
		if theirs.Term-theirs.Age < time.Second { // it may have expired here, and must not travel back and forth
			continue
		}
		ours := t.findOrAddRecord(theirs.Key)
		if ours == nil || !theirs.isNewerThan(&ours.Record) {
			continue
		}
		isNew := theirs.Confined && !ours.Confined
		if isNew || theirs.Limit != ours.Limit {
			ours.limitedAt = now
		}
		ours.Record, ours.changedAt, ours.answers = theirs, now.Add(-theirs.Age), 0
		ours.struckAt = cmp.Or(ours.struckAt, ours.changedAt)
		if isNew {
			ours.load = load{since: now}
			t.markOpenRequests()
			t.onChange() // the others need this server's slots for their plan
		}
	}
}
