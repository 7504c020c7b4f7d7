package rollout

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/api"
)

// Results of a change, as -json shows them.
const (
	Done       = "done"
	Failed     = "failed"
	RolledBack = "rolled-back" // the new release was refused and the old one is kept
	Refused    = "refused"     // the configuration was not changed
	Pending    = "open"        // the command did not wait for the result
	Unchanged  = "unchanged"   // there was nothing to change
	Held       = "held"        // a canary runs on some nodes; the others wait for promote
)

// Outcome is the result of a change to one app. Scripts read it as JSON.
type Outcome struct {
	App      string             `json:"app"`
	Index    uint64             `json:"index"`
	Release  uint64             `json:"release"`
	Outcome  string             `json:"outcome"`
	Error    string             `json:"error"`
	Nodes    []api.NodeProgress `json:"nodes"`
	Refused  *api.Refusal       `json:"refused,omitempty"`
	stepDone bool               // a step (run-once app) finished, and Nodes was not fetched
}

// Succeeded reports whether the change did not fail and was not refused or rolled back.
func (o Outcome) Succeeded() bool {
	return o.Outcome != Failed && o.Outcome != Refused && o.Outcome != RolledBack
}

// Text describes a successful outcome. For Done, it assumes that the app was meant to run.
func (o Outcome) Text() string {
	switch {
	case o.Outcome == Pending:
		return o.App + ": the change is on its way; look with: meshnode describe " + api.ShellQuote(o.App)
	case o.stepDone:
		return fmt.Sprintf("%s: release %d has run", o.App, o.Release)
	case o.Outcome == Held:
		return describeHeld(o)
	case o.Outcome == Unchanged:
		return o.App + ": unchanged"
	}
	cut := 0
	for _, n := range o.Nodes {
		if n.CutFor != 0 && n.CutFor == o.Release {
			cut += n.Cut
		}
	}
	if cut > 0 {
		return describeRunning(o) + "; " + api.DescribeCut(cut)
	}
	return describeRunning(o)
}

func outcomeFromNodes(o Outcome) (Outcome, error) {
	var reasons []string // distinct, later prefixed with the affected nodes
	nodes := make(map[string][]string)
	kept := uint64(0)
	for _, n := range o.Nodes {
		if n.State != api.StateFailed {
			continue
		}
		reason := orUnknown(n.Error)
		if nodes[reason] == nil {
			reasons = append(reasons, reason)
		}
		nodes[reason] = append(nodes[reason], n.Node)
		if n.Release != 0 && n.Release != o.Release {
			kept = n.Release
		}
	}
	for i, reason := range reasons {
		reasons[i] = strings.Join(nodes[reason], ", ") + ": " + reason
	}
	switch {
	case o.Refused != nil:
		return outcomeFromRefusal(o, reasons)
	case len(reasons) == 0:
		o.Outcome = Done
		return o, nil
	case kept != 0:
		o.Outcome = RolledBack
		return o, fmt.Errorf("%s: release %d is refused, release %d goes on (%s)", o.App, o.Release, kept, strings.Join(reasons, "; "))
	default:
		o.Outcome = Failed
		return o, errors.New(o.App + ": does not run (" + strings.Join(reasons, "; ") + "); look with: meshnode logs " +
			api.ShellQuote(o.App))
	}
}

// outcomeFromRefusal handles a release that was rolled back everywhere. failing describes nodes where the old release fails too.
func outcomeFromRefusal(o Outcome, failing []string) (Outcome, error) {
	o.Outcome = RolledBack
	reason := o.Refused.Reason
	if o.Refused.Node != "" {
		reason = o.Refused.Node + ": " + reason
	}
	text := fmt.Sprintf("%s: release %d is refused, release %d goes on everywhere (%s)", o.App, o.Refused.Release, o.Refused.Kept, reason)
	if slices.ContainsFunc(o.Nodes, func(n api.NodeProgress) bool { return n.StoppedFor >= o.Refused.Release }) {
		text = fmt.Sprintf("%s: release %d is refused (%s); release %d had to stop for it, and runs again", o.App, o.Refused.Release,
			reason,
			o.Refused.Kept)
	}
	if o.Refused.IsJob {
		text = fmt.Sprintf("%s: the job has failed (%s), so it keeps release %d", o.App, reason, o.Refused.Kept)
	}
	if len(failing) > 0 {
		text = fmt.Sprintf("%s: release %d is refused (%s), and release %d does not start again (%s); it is tried until it does, "+
			"look with: meshnode describe %s",
			o.App, o.Refused.Release, reason, o.Refused.Kept, strings.Join(failing, "; "), api.ShellQuote(o.App))
	}
	return o, errors.New(text)
}

func describeFinishedWorkers(o Outcome, ready, want, ended int, note string) string {
	if ready == 0 && ended == 1 {
		return fmt.Sprintf("%s: release %d has run: %s", o.App, o.Release, note)
	}
	if ready == 0 {
		return fmt.Sprintf("%s: release %d has run, with %s: the last %s", o.App, o.Release, layout.Plural(ended, "worker"), note)
	}
	return fmt.Sprintf("%s: release %d runs, %d of %s ready; %d ended by themselves: the last %s", o.App, o.Release, ready,
		layout.Plural(want, "worker"), ended, note)
}

// describeRunning sums up all nodes. Ended counts finished workers, Waits the ones that await their schedule, and Note has the details.
func describeRunning(o Outcome) string {
	ready, want, nodes, ended, waiting, note := 0, 0, 0, 0, 0, ""
	for _, n := range o.Nodes {
		if !n.StandbyCause.IsFailure() {
			ready += n.Ready
		}
		want += n.Want
		waiting += n.Waits
		if ended += n.Ended; n.Ended > 0 {
			note = n.Note
		}
		if n.Want > 0 {
			nodes++
		}
	}
	if want == 0 {
		return fmt.Sprintf("%s: release %d, no workers: it is stopped, or not placed on any server", o.App, o.Release)
	}
	if waiting > 0 && waiting == ended && ready == 0 {
		return fmt.Sprintf("%s: release %d is ready; it runs %s", o.App, o.Release, note)
	}
	if ready > 0 && o.Nodes[0].IsJob {
		return fmt.Sprintf("%s: release %d is running now; for its output: meshnode logs %s", o.App, o.Release, api.ShellQuote(o.App))
	}
	if ended > 0 {
		return describeFinishedWorkers(o, ready, want, ended, note)
	}
	return fmt.Sprintf("%s: release %d runs, %d of %s ready on %s", o.App, o.Release, ready, layout.Plural(want, "worker"),
		layout.Plural(nodes, "node"))
}

func orUnknown(reason string) string {
	if reason == "" {
		return "no reason is known; look with: meshnode logs"
	}
	return reason
}

func describeHeld(o Outcome) string {
	var nodes []string
	for _, n := range o.Nodes {
		if n.State == api.StateDone {
			nodes = append(nodes, n.Node)
		}
	}
	if len(o.Nodes) == 0 {
		return fmt.Sprintf("%s: release %d waits for the promotion", o.App, o.Release)
	}
	app := api.ShellQuote(o.App)
	return fmt.Sprintf("%s: release %d runs on %s, and the previous release on the other servers; to finish: meshnode promote %s; "+
		"to cancel: meshnode rollback %s", o.App, o.Release, strings.Join(nodes, ", "), app, app)
}
