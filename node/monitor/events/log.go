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

	"meshnode/node/api"
	"meshnode/store/wholefile"
)

const (
	// maxPerGroup is how many events of one kind an app or the cluster has.
	maxPerGroup = 200
	// maxText is the length of an event's text in bytes.
	maxText = 600
)

// entry is an event with the order in which it has come here.
type entry struct {
	api.Event
	number uint64
}

// group is what events displace each other within.
type group struct{ app, kind string }

func groupOf(e api.Event) group {
	if e.Kind == api.EventResolved {
		return group{e.App, api.EventFinding}
	}
	if e.Run != nil { // the last success outlasts any number of failures
		return group{e.App, e.Run.Outcome}
	}
	if e.Code == api.EventReplaced { // crashes must not displace the reason
		return group{e.App, e.Code}
	}
	return group{e.App, e.Kind}
}

// Log holds the events that one server knows.
type Log struct {
	path string

	mu      sync.Mutex // guards all below
	groups  map[group][]entry
	ids     map[string]bool
	last    uint64
	dropped uint64

	saving sync.Mutex // guards all below
	saved  uint64
	lines  int // in the file; -1 = it must be written anew
}

// OpenLog reads the events of a file, which need not exist. It skips lines that a crash has cut.
func OpenLog(path string) *Log {
	l := &Log{path: path, groups: make(map[group][]entry), ids: make(map[string]bool), lines: -1}
	text, _ := os.ReadFile(path) // the keepers have copies
	for line := range bytes.Lines(text) {
		var e api.Event
		if json.Unmarshal(line, &e) == nil {
			l.Add(e)
		}
	}
	l.saved, l.dropped = l.last, 0
	return l
}

// Add keeps an event, and reports whether it is new.
func (l *Log) Add(e api.Event) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if e.ID == "" || l.ids[e.ID] {
		return false
	}
	if e = api.CompleteOldEvent(e); len(e.Text) > maxText {
		e.Text = strings.ToValidUTF8(e.Text[:maxText], "") + "..."
	}
	l.last++
	g := groupOf(e)
	at, _ := slices.BinarySearchFunc(l.groups[g], e, func(x entry, e api.Event) int { return cmp.Or(x.Time.Compare(e.Time), -1) })
	l.groups[g], l.ids[e.ID] = slices.Insert(l.groups[g], at, entry{e, l.last}), true
	if len(l.groups[g]) > maxPerGroup {
		l.dropOldest(g)
	} else if len(l.ids) > api.MaxEvents { // the cluster's own groups are few, and stay whole
		for other, entries := range l.groups {
			n := len(l.groups[g])
			if other.app != "" && (g.app == "" || len(entries) > n || len(entries) == n && entries[0].Time.Before(l.groups[g][0].Time)) {
				g = other
			}
		}
		l.dropOldest(g)
	}
	return l.ids[e.ID]
}

func (l *Log) dropOldest(g group) {
	delete(l.ids, l.groups[g][0].ID)
	if l.groups[g] = slices.Delete(l.groups[g], 0, 1); len(l.groups[g]) == 0 {
		delete(l.groups, g)
	}
	l.dropped++
}

// Dropped is how many events have given way to newer ones.
func (l *Log) Dropped() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.dropped
}

// after returns the events that have come after a number, and the newest number.
func (l *Log) after(number uint64) (events []api.Event, last uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, entries := range l.groups {
		for _, x := range entries {
			if x.number > number {
				events = append(events, x.Event)
			}
		}
	}
	return events, l.last
}

// List returns the events that a query asks for.
func (l *Log) List(q api.EventQuery) []api.Event {
	all, _ := l.after(0)
	return cutFor(q, slices.DeleteFunc(all, func(e api.Event) bool { return e.Time.Before(q.Since) || q.App != "" && e.App != q.App }))
}

// cutFor returns as many of the events as a query asks for.
func cutFor(q api.EventQuery, all []api.Event) []api.Event {
	if !q.Overview {
		return keepNewest(all, q.Lines)
	}
	out, seen := []api.Event{}, make(map[group]bool)
	all = keepNewest(all, len(all))
	for _, e := range slices.Backward(all) {
		if len(out) < q.Lines || len(out) < 2*q.Lines && !seen[groupOf(e)] {
			out, seen[groupOf(e)] = append(out, e), e.Repeats()
		}
	}
	slices.Reverse(out)
	return out
}

// keepNewest returns so many events, each once with its earliest time, the oldest first.
func keepNewest(all []api.Event, count int) []api.Event {
	slices.SortFunc(all, func(a, b api.Event) int { return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.ID, b.ID)) })
	seen := make(map[string]bool, len(all))
	all = slices.DeleteFunc(all, func(e api.Event) bool {
		defer func() { seen[e.ID] = true }()
		return seen[e.ID]
	})
	return append([]api.Event{}, all[max(len(all)-count, 0):]...)
}

// save appends the new events to the file, or writes it anew if it has grown too long or may be damaged.
func (l *Log) save() error {
	l.saving.Lock()
	defer l.saving.Unlock()
	events, last := l.after(l.saved)
	if last == l.saved {
		return nil
	}
	anew := l.lines < 0 || l.lines > 2*api.MaxEvents
	if anew {
		events, last = l.after(0)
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
	if anew {
		err = wholefile.Write(l.path, text.Bytes(), 0o600)
	} else {
		err = appendTo(l.path, text.Bytes())
	}
	if err != nil {
		l.lines = -1
		return err
	}
	l.saved, l.lines = last, l.lines+len(events)
	return nil
}

func appendTo(path string, text []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Sync(), f.Close())
}
