package events

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"

	"meshnode/node/portable/api"
	"meshnode/store/wholefile"
)

const (
	maxEventsPerGroup = 200
	maxTextBytes      = 600
)

type entry struct {
	api.Event
	seq uint64 // order of arrival at this server
}

// group is the unit of eviction: a full group drops its oldest event. app is empty for cluster-wide events.
type group struct{ app, kind string }

func groupOf(e api.Event) group {
	if e.Kind == api.EventResolved {
		return group{e.App, api.EventFinding}
	}
	if e.Run != nil { // so that failed runs never evict a job's last success
		return group{e.App, e.Run.Outcome}
	}
	if e.Code == api.EventReplaced || e.Code == api.EventCut { // so that crashes never evict these
		return group{e.App, e.Code}
	}
	return group{e.App, e.Kind}
}

// Log holds the events known to one server, in memory and in a file of JSON lines.
type Log struct {
	path string

	mu      sync.Mutex // guards the next four fields
	groups  map[group][]entry
	ids     map[string]bool
	lastSeq uint64
	dropped uint64

	saveMu   sync.Mutex // guards all below
	savedSeq uint64
	lines    int // lines in the file; -1 forces a rewrite
}

// OpenLog loads events from a file, which need not exist. It skips lines truncated by a crash.
func OpenLog(path string) *Log {
	l := &Log{path: path, groups: make(map[group][]entry), ids: make(map[string]bool), lines: -1}
	text, _ := os.ReadFile(path) // other servers have copies
	for line := range bytes.Lines(text) {
		var e api.Event
		if json.Unmarshal(line, &e) == nil {
			l.Add(convertStored(e))
		}
	}
	l.savedSeq, l.dropped = l.lastSeq, 0
	return l
}

// convertStored adds the fields that an event lacks if it was stored before they existed.
func convertStored(e api.Event) api.Event {
	if e.Code == "" && e.Kind == "worker" && strings.Contains(e.Text, " was replaced: ") {
		e.Code = api.EventReplaced
	}
	if e.Code == "" &&
		e.Kind == "deploy" &&
		e.Severity == api.SeverityWarning &&
		!strings.Contains(e.Text, api.CancelReason) {
		e.Code = api.EventRefused
	}
	rest, isAboutApp := strings.CutPrefix(e.Text, e.App+" on ")
	if isAboutApp && e.Nodes == nil && api.ParseKey(e.Finding).Code == "app_failed" {
		nodes, _, _ := strings.Cut(rest, ":")
		e.Nodes = strings.Split(nodes, ", ")
	}
	return e
}

// Add stores an event and reports whether it is new. A known one is new again if it has ceased to be pending.
func (l *Log) Add(e api.Event) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.ID == "" {
		return false
	}
	if l.ids[e.ID] {
		return e.Finding != "" && e.Code != api.EventPending && l.clearPending(e)
	}
	if len(e.Text) > maxTextBytes {
		e.Text = strings.ToValidUTF8(e.Text[:maxTextBytes], "") + "..."
	}
	l.lastSeq++
	g := groupOf(e)
	pos, _ := slices.BinarySearchFunc(l.groups[g], e, func(x entry, e api.Event) int { return cmp.Or(x.Time.Compare(e.Time), -1) })
	l.groups[g], l.ids[e.ID] = slices.Insert(l.groups[g], pos, entry{e, l.lastSeq}), true
	if len(l.groups[g]) > maxEventsPerGroup {
		l.dropOldest(g)
	} else if len(l.ids) > api.MaxEvents { // evict from the largest app group; the few cluster-wide groups are spared
		for other, entries := range l.groups {
			n := len(l.groups[g])
			if other.app != "" &&
				(g.app == "" ||
					len(entries) > n ||
					(len(entries) == n && entries[0].Time.Before(l.groups[g][0].Time))) {
				g = other
			}
		}
		l.dropOldest(g)
	}
	return l.ids[e.ID]
}

// clearPending reports whether the stored event was pending. It is then saved and replicated once more. The caller holds l.mu.
func (l *Log) clearPending(e api.Event) bool {
	entries := l.groups[groupOf(e)]
	i := slices.IndexFunc(entries, func(x entry) bool { return x.ID == e.ID })
	if i < 0 || entries[i].Code != api.EventPending {
		return false
	}
	l.lastSeq++
	entries[i].Code, entries[i].seq = "", l.lastSeq
	return true
}

func (l *Log) dropOldest(g group) {
	delete(l.ids, l.groups[g][0].ID)
	if l.groups[g] = slices.Delete(l.groups[g], 0, 1); len(l.groups[g]) == 0 {
		delete(l.groups, g)
	}
	l.dropped++
}

// Dropped returns the number of evicted events.
func (l *Log) Dropped() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.dropped
}

func (l *Log) listAfter(seq uint64) (events []api.Event, lastSeq uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, entries := range l.groups {
		for _, x := range entries {
			if x.seq > seq {
				events = append(events, x.Event)
			}
		}
	}
	return events, l.lastSeq
}

// List returns the events that match q.
func (l *Log) List(q api.EventQuery) []api.Event {
	all, _ := l.listAfter(0)
	return applyLimit(q, slices.DeleteFunc(all, func(e api.Event) bool {
		return e.Time.Before(q.Since) ||
			(q.App != "" && e.App != q.App)
	}))
}

// applyLimit returns the newest q.Lines events. An overview adds up to as many older ones, skipping repetitive events such as crashes.
func applyLimit(q api.EventQuery, all []api.Event) []api.Event {
	if !q.Overview {
		return keepNewest(all, q.Lines)
	}
	type key struct {
		group
		severity string // so that a harmless event does not stand for a worse one
	}
	out, seen := []api.Event{}, make(map[key]bool)
	all = keepNewest(all, len(all))
	for _, e := range slices.Backward(all) {
		k := key{groupOf(e), e.Severity}
		if len(out) < q.Lines || (len(out) < 2*q.Lines && !seen[k]) {
			out, seen[k] = append(out, e), e.IsRecurring()
		}
	}
	slices.Reverse(out)
	return out
}

// keepNewest returns the newest count events, oldest first. Of events with the same ID, it keeps the earliest.
func keepNewest(all []api.Event, count int) []api.Event {
	slices.SortFunc(all, func(a, b api.Event) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.ID, b.ID)) })
	seen := make(map[string]bool, len(all))
	all = slices.DeleteFunc(all, func(e api.Event) bool {
		defer func() { seen[e.ID] = true }()
		return seen[e.ID]
	})
	return append([]api.Event{}, all[max(len(all)-count, 0):]...)
}

func (l *Log) saveToFile() error {
	l.saveMu.Lock()
	defer l.saveMu.Unlock()
	events, lastSeq := l.listAfter(l.savedSeq)
	if lastSeq == l.savedSeq {
		return nil
	}
	rewrite := l.lines < 0 || l.lines > 2*api.MaxEvents
	if rewrite {
		events, lastSeq = l.listAfter(0)
		l.lines = 0
	}
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	for _, e := range keepNewest(events, len(events)) {
		if err := encoder.Encode(e); err != nil {
			l.lines = -1
			return err
		}
	}
	var err error
	if rewrite {
		err = wholefile.Write(l.path, text.Bytes(), 0o600)
	} else {
		err = appendToFile(l.path, text.Bytes())
	}
	if err != nil {
		l.lines = -1
		return err
	}
	l.savedSeq, l.lines = lastSeq, l.lines+len(events)
	return nil
}

func appendToFile(path string, text []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Sync(), f.Close())
}
