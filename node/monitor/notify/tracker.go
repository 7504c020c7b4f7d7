package notify

import (
	"fmt"
	"slices"
	"time"

	"meshnode/node/api"
	"meshnode/node/api/findings"
)

// settleTime is how long a finding must be there, or gone, before that is told. A restart of a server or a worker takes less.
const settleTime = 9 * time.Second

// Change is the beginning or the end of a finding.
type Change struct {
	Event   string      `json:"event"` // one of the constants below
	Text    string      `json:"text"`
	Cluster string      `json:"cluster"`
	Finding api.Warning `json:"finding"`

	isEscalation bool // its beginning was told before, as a warning
}

const (
	started  = "started"
	resolved = "resolved"
	happened = "happened" // it has no end
)

type tracked struct {
	api.Warning
	told  bool
	first api.Warning // as it was told
	gone  time.Time   // since when it is missing
	// doubted is when this server last saw it while it was cut off itself.
	doubted time.Time
}

// tracker holds the findings by their key.
type tracker map[string]*tracked

// update takes the findings of a moment, and returns what is to be told. isVoter knows servers that gossip has forgotten.
func (t tracker) update(status api.Status, isVoter func(node string) bool, now time.Time) (changes []Change) {
	present, cutOff := make(map[string]bool), isInMinority(status)
	for _, w := range status.Warnings {
		if present[w.Key()] {
			continue
		}
		present[w.Key()] = true
		f := t[w.Key()]
		if f == nil {
			f = &tracked{Warning: api.Warning{Since: w.Since}}
			t[w.Key()] = f
		}
		w.Since = f.Since
		f.Warning, f.gone = w, time.Time{}
		if cutOff && w.Code != api.FindingMajority {
			f.doubted = now
		}
		hasTurnedCritical := w.Severity == api.SeverityCritical && f.first.Severity != w.Severity
		if (!f.told || hasTurnedCritical) && isWorthTelling(w) && min(now.Sub(w.Since), now.Sub(f.doubted)) >= settleTime {
			c := f.describeStart(status.Cluster)
			c.isEscalation, f.told, f.first = f.told, true, w
			changes = append(changes, c)
		}
	}
	for key, f := range t {
		switch {
		case present[key] || f.told && (cutOff || isHidden(f.Warning, status, isVoter)):
		case f.told && hasBecomeWorse(f.Warning, status):
			f.gone = time.Time{}
		case f.told && f.gone.IsZero():
			f.gone = now
		case !f.told:
			delete(t, key)
		case now.Sub(f.gone) >= settleTime:
			delete(t, key)
			f.Severity = f.first.Severity // a receiver may route by it
			text := fmt.Sprintf("over after %s: %s", f.gone.Sub(f.Since).Round(time.Second), f.first.What)
			changes = append(changes, Change{Event: resolved, Text: text, Cluster: status.Cluster, Finding: f.Warning})
		}
	}
	return changes
}

func (f *tracked) describeStart(cluster string) Change {
	return Change{Event: started, Text: f.What, Cluster: cluster, Finding: f.Warning}
}

// isInMinority reports whether this server may be the one that is cut off. All that it sees of the others may then be wrong.
func isInMinority(status api.Status) bool {
	balance := 0
	for _, m := range status.Members {
		if !m.Temporary {
			balance += map[string]int{"alive": 1, "suspect": 1, "failed": -1}[m.Status]
		}
	}
	return !status.Quorum && balance < 0
}

// hasUntold reports whether there is a finding that this server does not know to be told.
func (t tracker) hasUntold(status api.Status) bool {
	return slices.ContainsFunc(status.Warnings,
		func(w api.Warning) bool { return isWorthTelling(w) && (t[w.Key()] == nil || !t[w.Key()].told) })
}

// isWorthTelling is false for what an older server warns of, which may be mere advice.
func isWorthTelling(w api.Warning) bool {
	return w.Severity != api.SeverityNote && w.Code != api.FindingOther
}

// isHidden reports whether a finding may only be missing because the server that has it says nothing.
func isHidden(w api.Warning, status api.Status, isVoter func(node string) bool) bool {
	listed := false
	for _, m := range status.Members {
		listed = listed || m.Node == w.Subject
		if silent := m.Uptime == 0 && m.Status != "left"; silent && (m.Node == w.Subject || w.App != "" && (m.Status != "failed" ||
			w.Code == findings.AppFailed.Code && slices.Equal(w.Nodes, []string{m.Node}))) {
			return true
		}
	}
	return !listed && w.Subject != "" && isVoter(w.Subject)
}

// hasBecomeWorse reports whether a warning may have given way to a critical finding about the same app or server.
func hasBecomeWorse(w api.Warning, status api.Status) bool {
	return w.Severity != api.SeverityCritical && slices.ContainsFunc(status.Warnings, func(other api.Warning) bool {
		return other.Severity == api.SeverityCritical && other.App == w.App && (w.App != "" || other.Subject == w.Subject)
	})
}

// isBusy reports whether the beginning or the end of a finding is about to be told.
func (t tracker) isBusy() bool {
	for _, f := range t {
		if !f.told && isWorthTelling(f.Warning) || !f.gone.IsZero() {
			return true
		}
	}
	return false
}

// findLastEvents returns each finding's last event, by its key. The events come oldest first.
func findLastEvents(events []api.Event) map[string]api.Event {
	last := make(map[string]api.Event)
	for _, e := range events {
		if e.Finding != "" {
			last[e.Finding] = e
		}
	}
	return last
}

// resume takes in what was told before, by this server or by another one. It returns each finding's last event.
func (t tracker) resume(events []api.Event) (last map[string]api.Event) {
	last = findLastEvents(events)
	for key, e := range last {
		switch f := t[key]; {
		case e.Kind == api.EventFinding && (f == nil || !f.told):
			w := api.ParseKey(key)
			w.What, w.Severity, w.Since, w.Nodes = e.Text, e.Severity, e.Time, e.Nodes
			t[key] = &tracked{Warning: w, told: true, first: w}
		case e.Kind == api.EventResolved && f != nil && f.told:
			delete(t, key)
		}
	}
	return last
}

// beginAfterLastEnd keeps a finding from reaching back into the one before. One server may have stayed slow between the two.
func beginAfterLastEnd(all []api.Warning, last map[string]api.Event, now time.Time) {
	for i, w := range all {
		if end := last[w.Key()]; end.Kind == api.EventResolved && w.Since.Before(end.Time) {
			all[i].Since = now.Add(-max(now.Sub(end.Time), 0))
		}
	}
}
