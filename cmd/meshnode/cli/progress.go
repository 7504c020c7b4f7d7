package cli

import (
	"fmt"
	"strings"

	"meshnode/cmd/meshnode/layout"
	"meshnode/cmd/meshnode/screen"
	"meshnode/node/api"
	"meshnode/store/spec"
)

// progressView shows a deployment: on a terminal as a table that is drawn again and again, elsewhere as a line for each app that begins.
type progressView struct {
	console *console
	begun   map[string]bool // apps whose line was printed
	redraws bool
	drawn   int // lines on the screen
}

func (v *progressView) show(d api.Deployment) {
	v.erase()
	var t layout.Table
	for _, item := range urgentFirstIf(len(d.Apps) > v.console.height-2, d.Apps) {
		if !v.redraws && item.State == string(spec.Running) && !v.begun[item.App] {
			v.begun[item.App] = true
			v.console.say("%s: %s", item.App, beginText(item))
		}
		t.Row("  "+item.App, progressText(item, v.console.width))
	}
	if !v.redraws {
		return
	}
	var b strings.Builder
	for line := range strings.Lines(screen.Text(t.String())) {
		if v.drawn < max(v.console.height-2, 1) {
			b.WriteString(layout.Shorten(strings.TrimSuffix(line, "\n"), v.console.width-1) + "\n")
			v.drawn++
		}
	}
	_ = v.console.write(b.String()) // the result is printed there too, and tells if that fails
}

// erase moves the cursor up to the first line of the table, and clears the screen from there.
func (v *progressView) erase() {
	if v.drawn > 0 {
		_ = v.console.write(fmt.Sprintf("\r\x1b[%dA\x1b[J", v.drawn))
		v.drawn = 0
	}
}

func urgentFirstIf(crowded bool, items []api.DeploymentItem) []api.DeploymentItem {
	return urgentFirst(items, func(item api.DeploymentItem) bool { return crowded && item.State == string(spec.Running) })
}

func beginText(item api.DeploymentItem) string {
	const waiting = "running as a step; later apps wait until it ends"
	switch {
	case item.WaitsFor != nil:
		return "is a step, and has not begun"
	case item.Step && item.Release == 1:
		return waiting + " (if it should keep running, remove autorestart: false)"
	case item.Step:
		return waiting
	case item.Idle:
		return fmt.Sprintf("the step gets release %d, and does not run", item.Release)
	}
	return fmt.Sprintf("rolling out release %d", item.Release)
}

func progressText(item api.DeploymentItem, columns int) string {
	const textWidth = 40 // of the name and the numbers, which matter more than the bar
	barWidth := min(max(columns-textWidth, 3), 20)
	if item.Live == nil {
		return item.State
	}
	ready, want := 0, 0
	var at []string
	for _, n := range item.Live.Nodes {
		if want += n.Want; n.State != api.StateWaiting {
			ready += n.Ready + n.Ended
		}
		if n.Want > 0 && (n.State == api.StateWorking || item.Step && n.Ready > 0) {
			at = append(at, n.Node)
		}
	}
	where := strings.TrimSuffix(" on "+strings.Join(at, ", "), " on ")
	if item.WaitsFor != nil {
		return "waits for its former run on " + item.WaitsFor.Node
	} else if item.Step {
		return "running" + where + "; later apps wait for its end"
	}
	full := barWidth * min(ready, want) / max(want, 1)
	return fmt.Sprintf("[%-*s] %d of %s%s", barWidth, strings.Repeat("#", full), ready, layout.Plural(want, "worker"), where)
}

// deploymentText says in one line what an open deployment waits for.
func deploymentText(d api.Deployment) string {
	var parts []string
	for _, item := range d.Apps {
		if item.State == string(spec.Running) && !item.Step {
			parts = append(parts, item.App+" is being rolled out")
		} else if !spec.Outcome(item.State).Final() {
			parts = append(parts, item.App+" is "+item.State)
		}
	}
	if d.State == api.DeploymentHeld {
		parts = []string{"it waits for: meshnode promote " + api.Word(d.Project)}
	}
	return strings.TrimSuffix("deployment of "+d.Project, " of ") + ": " + strings.Join(parts, ", ")
}
