package cli

import (
	"fmt"
	"strings"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/display/screen"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// progressView shows a deployment's progress: as a live table on a terminal, and otherwise as one line when each app starts.
type progressView struct {
	console    *console
	announced  map[string]bool // apps whose start line was printed
	redraws    bool            // the output is a terminal, so the table is updated in place
	drawnLines int
}

func (v *progressView) showDeployment(d api.Deployment) {
	v.eraseTable()
	var t layout.Table
	for _, item := range runningFirstIf(len(d.Apps) > v.console.height-2, d.Apps) {
		if !v.redraws && item.State == string(spec.Running) && !v.announced[item.App] {
			v.announced[item.App] = true
			v.console.say("%s: %s", item.App, formatItemStart(item))
		}
		t.Row("  "+item.App, formatItemProgress(item, v.console.width))
	}
	if !v.redraws {
		return
	}
	var b strings.Builder
	for line := range strings.Lines(screen.Text(t.String())) {
		if v.drawnLines < max(v.console.height-2, 1) {
			b.WriteString(layout.Shorten(strings.TrimSuffix(line, "\n"), v.console.width-1) + "\n")
			v.drawnLines++
		}
	}
	_ = v.console.write(b.String()) // a write error surfaces when the result is printed
}

// eraseTable moves the cursor up to the first line of the table, and clears the screen from there.
func (v *progressView) eraseTable() {
	if v.drawnLines > 0 {
		_ = v.console.write(fmt.Sprintf("\r\x1b[%dA\x1b[J", v.drawnLines))
		v.drawnLines = 0
	}
}

func runningFirstIf(overflows bool, items []api.DeploymentItem) []api.DeploymentItem {
	return urgentFirst(items, func(item api.DeploymentItem) bool { return overflows && item.State == string(spec.Running) })
}

// formatItemStart returns the line that announces an app. A step is an app that runs once during a deploy, like a migration.
func formatItemStart(item api.DeploymentItem) string {
	switch {
	case item.WaitsFor != nil:
		return "is a step, and has not begun"
	case item.Step:
		return "running as a step; later apps wait until it ends"
	case item.Idle:
		return fmt.Sprintf("the step gets release %d, and does not run", item.Release)
	}
	return fmt.Sprintf("rolling out release %d", item.Release)
}

// formatItemProgress returns an app's row. Live, the progress per server, is nil unless the app is being rolled out.
func formatItemProgress(item api.DeploymentItem, columns int) string {
	const textWidth = 40 // reserved for the name and counts, which matter more than the bar
	barWidth := min(max(columns-textWidth, 3), 20)
	if item.Live == nil {
		return item.State
	}
	ready, want := 0, 0
	var activeNodes []string
	for _, n := range item.Live.Nodes {
		if want += n.Want; n.State != api.StateWaiting {
			ready += n.Ready + n.Ended
		}
		if n.Want > 0 &&
			(n.State == api.StateWorking || (item.Step && n.Ready > 0)) {
			activeNodes = append(activeNodes, n.Node)
		}
	}
	where := strings.TrimSuffix(" on "+strings.Join(activeNodes, ", "), " on ")
	if item.WaitsFor != nil {
		return "waiting for its previous run on " + item.WaitsFor.Node
	} else if item.Step {
		return "running" + where + "; later apps wait for its end"
	}
	filled := barWidth * min(ready, want) / max(want, 1)
	return fmt.Sprintf("[%-*s] %d of %s%s", barWidth, strings.Repeat("#", filled), ready, layout.Plural(want, "worker"), where)
}

func summarizeDeployment(d api.Deployment) string {
	var parts []string
	for _, item := range d.Apps {
		if item.State == string(spec.Running) && !item.Step {
			parts = append(parts, item.App+" is being rolled out")
		} else if !spec.Outcome(item.State).IsFinal() {
			parts = append(parts, item.App+" is "+item.State)
		}
	}
	if d.State == api.DeploymentHeld {
		parts = []string{"it waits for: meshnode promote " + api.ShellQuote(d.Project)}
	}
	return strings.TrimSuffix("deployment of "+d.Project, " of ") + ": " + strings.Join(parts, ", ")
}
