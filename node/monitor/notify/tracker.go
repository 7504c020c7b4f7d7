package notify

import (
	"fmt"
	"slices"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
)

// settleTime is how long a finding must be present, or absent, before that is reported. Restarting a server or worker takes less.
const settleTime = 9 * time.Second

// Change is a notification that a finding (a problem shown by the status command) has started or resolved.
type Change struct {
	Event   string      `json:"event"` // one of the constants below
	Text    string      `json:"text"`
	Cluster string      `json:"cluster"`
	Finding api.Warning `json:"finding"`

	isEscalation bool   // the finding was already reported as a warning
	onDone       func() // if set, is called once the message has arrived or is given up; not if the node stops before
}

const (
	eventStarted  = "started"
	eventResolved = "resolved"
	eventHappened = "happened" // a one-off that never resolves
)

type trackedFinding struct {
	api.Warning
	reported   bool
	asReported api.Warning
	goneSince  time.Time // zero while the finding is present
	// lastSeenCutOff is when the finding was last seen while this server was cut off from the cluster.
	lastSeenCutOff time.Time
}

// tracker debounces findings. It is keyed by api.Warning.Key.
type tracker map[string]*trackedFinding

// applyStatus takes the current findings and returns the changes to report. isVoter finds Raft members missing from status.Members.
func (t tracker) applyStatus(status api.Status, isVoter func(node string) bool, now time.Time) (changes []Change) {
	present, cutOff := make(map[string]bool), isInMinority(status)
	for _, w := range status.Warnings {
		if present[w.Key()] {
			continue
		}
		present[w.Key()] = true
		f := t[w.Key()]
		if f == nil {
			f = &trackedFinding{Warning: api.Warning{Since: w.Since}}
			t[w.Key()] = f
		}
		w.Since = f.Since
		f.Warning, f.goneSince = w, time.Time{}
		if cutOff && w.Code != api.FindingMajority {
			f.lastSeenCutOff = now
		}
		escalated := w.Severity == api.SeverityCritical && f.asReported.Severity != w.Severity
		if (!f.reported || escalated) &&
			isReportable(w) &&
			min(now.Sub(w.Since), now.Sub(f.lastSeenCutOff)) >= settleTime {
			c := f.describeStart(status.Cluster)
			c.isEscalation, f.reported, f.asReported = f.reported, true, w
			changes = append(changes, c)
		}
	}
	for key, f := range t {
		switch {
		case present[key] ||
			(f.reported && (cutOff || isSourceSilent(f.Warning, status, isVoter))):
		case f.reported && isSuperseded(f.Warning, status):
			f.goneSince = time.Time{}
		case f.reported && f.goneSince.IsZero():
			f.goneSince = now
		case !f.reported:
			delete(t, key)
		case now.Sub(f.goneSince) >= settleTime:
			delete(t, key)
			f.Severity = f.asReported.Severity // receivers may route by severity
			text := fmt.Sprintf("over after %s: %s", f.goneSince.Sub(f.Since).Round(time.Second), f.asReported.What)
			changes = append(changes, Change{Event: eventResolved, Text: text, Cluster: status.Cluster, Finding: f.Warning})
		}
	}
	return changes
}

func (f *trackedFinding) describeStart(cluster string) Change {
	return Change{Event: eventStarted, Text: f.What, Cluster: cluster, Finding: f.Warning}
}

// isInMinority reports whether this server may be cut off from the cluster, which makes its view of the others unreliable.
func isInMinority(status api.Status) bool {
	upMinusDown := 0
	for _, m := range status.Members {
		if !m.Temporary {
			upMinusDown += map[string]int{"alive": 1, "suspect": 1, "failed": -1}[m.Status]
		}
	}
	return !status.Quorum && upMinusDown < 0
}

func (t tracker) hasUnreported(status api.Status) bool {
	return slices.ContainsFunc(status.Warnings,
		func(w api.Warning) bool { return isReportable(w) && (t[w.Key()] == nil || !t[w.Key()].reported) })
}

// isReportable excludes notes, which are mere advice.
func isReportable(w api.Warning) bool {
	return w.Severity != api.SeverityNote
}

// isSourceSilent reports whether a finding may be missing only because the server that raised it is not responding (reports no uptime). For
// an app's finding that may be any server not yet declared failed, or the only server on which the app had failed.
func isSourceSilent(w api.Warning, status api.Status, isVoter func(node string) bool) bool {
	listed := false
	isAboutFailures := w.Code == findings.AppFailed.Code || w.Code == findings.CrashLoop.Code
	for _, m := range status.Members {
		listed = listed || m.Node == w.Subject
		if silent := m.Uptime == 0 &&
			m.Status != "left"; silent &&
			(m.Node == w.Subject || (w.App != "" && (m.Status != "failed" ||
				(isAboutFailures && slices.Equal(w.Nodes, []string{m.Node}))))) {
			return true
		}
	}
	return !listed && w.Subject != "" && isVoter(w.Subject)
}

// isSuperseded reports whether a warning may have been replaced by a critical finding about the same app or server.
func isSuperseded(w api.Warning, status api.Status) bool {
	return w.Severity != api.SeverityCritical && slices.ContainsFunc(status.Warnings, func(other api.Warning) bool {
		return other.Severity == api.SeverityCritical &&
			other.App == w.App &&
			(w.App != "" || other.Subject == w.Subject)
	})
}

func (t tracker) hasPendingChange() bool {
	for _, f := range t {
		if (!f.reported && isReportable(f.Warning)) || !f.goneSince.IsZero() {
			return true
		}
	}
	return false
}

func findLastEvents(events []api.Event) map[string]api.Event {
	last := make(map[string]api.Event)
	for _, e := range events {
		if e.Finding != "" {
			last[e.Finding] = e
		}
	}
	return last
}

// parseFinding returns as much of a finding as its event has.
func parseFinding(e api.Event) api.Warning {
	w := api.ParseKey(e.Finding)
	w.What, w.Severity, w.Since, w.Nodes = e.Text, e.Severity, e.Time, e.Nodes
	return w
}

// restoreFromEvents catches up on the findings already reported by any server. It returns each finding's last event.
func (t tracker) restoreFromEvents(events []api.Event) (last map[string]api.Event) {
	last = findLastEvents(events)
	for key, e := range last {
		switch f := t[key]; {
		case e.Kind == api.EventFinding && (f == nil || !f.reported):
			w := parseFinding(e)
			t[key] = &trackedFinding{Warning: w, reported: true, asReported: w}
		case e.Kind == api.EventResolved && f != nil && f.reported:
			delete(t, key)
		}
	}
	return last
}

// clampStartTimes moves the start of a recurring finding up to its last resolution. A server that stayed slow may report an older start.
func clampStartTimes(all []api.Warning, last map[string]api.Event, now time.Time) {
	for i, w := range all {
		if end := last[w.Key()]; end.Kind == api.EventResolved && w.Since.Before(end.Time) {
			all[i].Since = now.Add(-max(now.Sub(end.Time), 0))
		}
	}
}
