package rollout

import (
	"fmt"
	"strings"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/api"
)

// LargeUpload is the minimum size, in bytes, for which transfer progress is shown.
const LargeUpload = 64 << 20

func (w *watcher) reportNodeChanges(p api.Progress) {
	for _, n := range p.Nodes {
		if n.State == api.StateWaiting ||
			(n.State == api.StateDone &&
				n.Want == 0 &&
				w.shown[n.Node] == "" &&
				!p.Done) { // no news yet
			continue
		}
		line := DescribeProgress(n)
		if n.IsJob && (p.Refused != nil || n.Want == 0) { // nothing runs there
			continue
		} else if p.Refused != nil {
			line = fmt.Sprintf("release %d, %s", p.Refused.Kept, line)
		}
		if key := n.Node + "\n" + line; w.shown[key] == "" {
			w.shown[n.Node], w.shown[key] = line, line
			w.notef("%s on %s: %s", p.App, n.Node, line)
		}
	}
}

func (r *Runner) reportLogTail(app string, refusal *api.Refusal) {
	if refusal != nil && len(refusal.Tail) > 0 { // a single write, so that other apps' lines do not interleave
		r.notef("%s: the last lines of its worker on %s:\n  %s", app, refusal.Node, strings.Join(refusal.Tail, "\n  "))
	}
}

// DescribeProgress formats one node's progress. Ended counts finished workers, and Waits the ones that await their next scheduled run.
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
	case n.IsJob && n.Ready > 0:
		return "running"
	case n.IsJob && n.Want > 0 && n.Error == "":
		return "waiting for its run to end"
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

// reportFiles prints transfer progress in 25% steps, and warns of incompatible modules (Unfit) and app-written files left behind (Lost).
func (w *watcher) reportFiles(p api.Progress) {
	for _, n := range p.Nodes {
		if n.Files == nil {
			continue
		}
		if line := describeDelivery(*n.Files); line != "" && w.shown["files of "+n.Node] != line {
			w.shown["files of "+n.Node] = line
			w.notef("%s on %s: %s", p.App, n.Node, line)
		}
		if modules := strings.Join(n.Files.Unfit, "; "); modules != "" && w.shown["unfit"] != modules {
			w.shown["unfit"] = modules
			w.notef("warning: modules of %s do not run on %s: %s. If the app needs them, have a server install them: "+
				"-build-on server", p.App, n.Node, modules)
		}
		if lost := strings.Join(n.Files.Lost, ", "); lost != "" && w.shown["lost"] == "" {
			w.shown["lost"] = lost
			w.notef("warning: %s has written into its folder on %s, and the new release has none of it: "+
				"%s. It moves to left/ in the data folder; a folder in shared_paths keeps any number of files",
				p.App, n.Node, lost)
		}
	}
}

func describeDelivery(d api.Delivery) string {
	switch {
	case d.Ready:
		return ""
	case d.Error != "":
		return "its files are not there yet: " + d.Error
	case d.Total < LargeUpload:
		return "" // too quick to be worth showing
	}
	return fmt.Sprintf("%d%% of %s of files are there", d.Done*4/d.Total*25, layout.HumanBytes(uint64(d.Total)))
}
