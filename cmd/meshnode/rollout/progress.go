package rollout

import (
	"fmt"
	"strings"

	"meshnode/cmd/meshnode/layout"
	"meshnode/node/api"
)

// LargeUpload is the size from which the progress of files is shown (bytes).
const LargeUpload = 64 << 20

// noteProgress prints a line for every node whose state has changed.
func (w *watcher) noteProgress(p api.Progress) {
	for _, n := range p.Nodes {
		if n.State == api.StateWaiting || n.State == api.StateDone && n.Want == 0 && w.shown[n.Node] == "" && !p.Done { // it may still be given a worker
			continue
		}
		line := DescribeProgress(n)
		if p.Refused != nil {
			line = fmt.Sprintf("release %d, %s", p.Refused.Kept, line)
		}
		if again := n.Node + "\n" + line; w.shown[again] == "" {
			w.shown[n.Node], w.shown[again] = line, line
			w.note("%s on %s: %s", p.App, n.Node, line)
		}
	}
}

// noteTail prints the last output of the worker that a release was refused for.
func (r *Runner) noteTail(app string, of *api.Refusal) {
	if of != nil && len(of.Tail) > 0 { // one write, so that the lines of other apps do not come between
		r.note("%s: the last lines of its worker on %s:\n  %s", app, of.Node, strings.Join(of.Tail, "\n  "))
	}
}

// DescribeProgress says how far one node is.
func DescribeProgress(n api.NodeProgress) string {
	ready := fmt.Sprintf("%d of %s ready", n.Ready, layout.Plural(n.Want, "worker"))
	switch {
	case n.State == api.StateFailed:
		return "failed: " + orUnknown(n.Error)
	case n.State == api.StateWaiting:
		return "waits for its turn"
	case n.State == api.StateDone && n.Want == 0:
		return "done, no worker runs"
	case n.State == api.StateDone && n.Waits > 0 && n.Ready == 0:
		return "done, it runs " + n.Note
	case n.State == api.StateDone && n.Ended > 0 && n.Ready == 0:
		return "done, it has run: " + n.Note
	case n.State == api.StateDone:
		return "done, " + ready
	case n.Want == 0:
		return "its workers finish their connections and stop"
	case n.Error != "":
		return ready + ", trying again: " + n.Error
	default:
		return ready
	}
}

// noteFiles says how the files of a release come along, and what the one before had that the new one has not.
func (w *watcher) noteFiles(p api.Progress) {
	for _, n := range p.Nodes {
		if n.Files == nil {
			continue
		}
		if line := describeDelivery(*n.Files); line != "" && w.shown["files of "+n.Node] != line {
			w.shown["files of "+n.Node] = line
			w.note("%s on %s: %s", p.App, n.Node, line)
		}
		if unfit := strings.Join(n.Files.Unfit, "; "); unfit != "" && w.shown["unfit"] != unfit {
			w.shown["unfit"] = unfit
			w.note("warning: modules of %s do not run on %s: %s. If the app needs them, have a server install them: "+
				"-build-on server", p.App, n.Node, unfit)
		}
		if lost := strings.Join(n.Files.Lost, ", "); lost != "" && w.shown["lost"] == "" {
			w.shown["lost"] = lost
			w.note("warning: %s has written into its folder on %s, and the new release has none of it: "+
				"%s. To keep it, roll back and then list it in shared_paths; otherwise it moves to left/ in the data folder",
				p.App, n.Node, lost)
		}
	}
}

// describeDelivery says how far a server is with the files, by quarters.
func describeDelivery(d api.Delivery) string {
	switch {
	case d.Ready:
		return ""
	case d.Error != "":
		return "its files are not there yet: " + d.Error
	case d.Total < LargeUpload:
		return "" // it is over before it can be read
	}
	return fmt.Sprintf("%d%% of %s of files are there", d.Done*4/d.Total*25, layout.HumanBytes(uint64(d.Total)))
}
