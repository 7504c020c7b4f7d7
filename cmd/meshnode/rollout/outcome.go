package rollout

import (
	"errors"
	"fmt"
	"strings"

	"meshnode/cmd/meshnode/layout"
	"meshnode/node/api"
)

// Results of a change, as -json shows them.
const (
	Done       = "done"
	Failed     = "failed"
	RolledBack = "rolled-back" // the new release was refused and the old one is kept
	Refused    = "refused"     // the configuration was not changed
	Open       = "open"        // the command has not waited for the end
	Unchanged  = "unchanged"   // there was nothing to change
	Held       = "held"        // some nodes have it, and the others wait for promote
)

// Outcome is the result of a change of one app. Scripts read it as JSON.
type Outcome struct {
	App      string             `json:"app"`
	Index    uint64             `json:"index"`
	Release  uint64             `json:"release"`
	Outcome  string             `json:"outcome"`
	Error    string             `json:"error"`
	Nodes    []api.NodeProgress `json:"nodes"`
	Refused  *api.Refusal       `json:"refused,omitempty"`
	stepOver bool               // a step has run, and the nodes were not asked about it
}

// Succeeded reports whether the app has neither failed nor was refused.
func (o Outcome) Succeeded() bool {
	return o.Outcome != Failed && o.Outcome != Refused && o.Outcome != RolledBack
}

// Text describes an outcome that has succeeded. For one that is Done, it assumes that the app was to run.
func (o Outcome) Text() string {
	switch {
	case o.Outcome == Open:
		return o.App + ": the change is on its way; look with: meshnode describe " + api.Word(o.App)
	case o.stepOver:
		return fmt.Sprintf("%s: release %d has run", o.App, o.Release)
	case o.Outcome == Held:
		return describeHeld(o)
	case o.Outcome == Unchanged:
		return o.App + ": unchanged"
	}
	return describeRunning(o)
}

// judgeNodes tells from the nodes' last states what came out.
func judgeNodes(o Outcome) (Outcome, error) {
	var reasons []string // each said once, behind the nodes it holds for
	nodes := make(map[string][]string)
	kept := uint64(0)
	for _, n := range o.Nodes {
		if n.State != api.StateFailed {
			continue
		}
		why := orUnknown(n.Error)
		if nodes[why] == nil {
			reasons = append(reasons, why)
		}
		nodes[why] = append(nodes[why], n.Node)
		if n.Release != 0 && n.Release != o.Release {
			kept = n.Release
		}
	}
	for i, why := range reasons {
		reasons[i] = strings.Join(nodes[why], ", ") + ": " + why
	}
	switch {
	case o.Refused != nil:
		return judgeRefusal(o, reasons)
	case len(reasons) == 0:
		o.Outcome = Done
		return o, nil
	case kept != 0:
		o.Outcome = RolledBack
		return o, fmt.Errorf("%s: release %d is refused, release %d goes on (%s)", o.App, o.Release, kept, strings.Join(reasons, "; "))
	default:
		o.Outcome = Failed
		return o, errors.New(o.App + ": does not run (" + strings.Join(reasons, "; ") + "); look with: meshnode logs " + api.Word(o.App))
	}
}

// judgeRefusal returns the outcome of a release that was rolled back everywhere; failing says where that did not work either.
func judgeRefusal(o Outcome, failing []string) (Outcome, error) {
	o.Outcome = RolledBack
	why := o.Refused.Reason
	if o.Refused.Node != "" {
		why = o.Refused.Node + ": " + why
	}
	text := fmt.Sprintf("%s: release %d is refused, release %d goes on everywhere (%s)", o.App, o.Refused.Release, o.Refused.Kept, why)
	if len(failing) > 0 {
		text = fmt.Sprintf("%s: release %d is refused (%s), and release %d does not start again (%s); it is tried until it does, look with: meshnode describe %s",
			o.App, o.Refused.Release, why, o.Refused.Kept, strings.Join(failing, "; "), api.Word(o.App))
	}
	return o, errors.New(text)
}

// describeEnded is the result of a change after which workers have done their work and ended.
func describeEnded(o Outcome, ready, want, ended int, note string) string {
	if ready == 0 && ended == 1 {
		return fmt.Sprintf("%s: release %d has run: %s", o.App, o.Release, note)
	}
	if ready == 0 {
		return fmt.Sprintf("%s: release %d has run, with %s: the last %s", o.App, o.Release, layout.Plural(ended, "worker"), note)
	}
	return fmt.Sprintf("%s: release %d runs, %d of %s ready; %d ended by themselves: the last %s", o.App, o.Release, ready,
		layout.Plural(want, "worker"), ended, note)
}

// describeRunning is the result of a change after which the app runs.
func describeRunning(o Outcome) string {
	ready, want, nodes, ended, waits, note := 0, 0, 0, 0, 0, ""
	for _, n := range o.Nodes {
		ready += n.Ready
		want += n.Want
		waits += n.Waits
		if ended += n.Ended; n.Ended > 0 {
			note = n.Note
		}
		if n.Want > 0 {
			nodes++
		}
	}
	if want == 0 {
		return fmt.Sprintf("%s: release %d, no workers are wanted", o.App, o.Release)
	}
	if waits > 0 && waits == ended && ready == 0 {
		return fmt.Sprintf("%s: release %d is there; it runs %s", o.App, o.Release, note)
	}
	if ended > 0 {
		return describeEnded(o, ready, want, ended, note)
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
	var on []string
	for _, n := range o.Nodes {
		if n.State == api.StateDone {
			on = append(on, n.Node)
		}
	}
	if len(o.Nodes) == 0 {
		return fmt.Sprintf("%s: release %d waits for the promotion", o.App, o.Release)
	}
	app := api.Word(o.App)
	return fmt.Sprintf("%s: release %d runs on %s, and the release before on the other servers; for all of them: meshnode promote %s; to take it back: meshnode rollback %s",
		o.App, o.Release, strings.Join(on, ", "), app, app)
}
