package top

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"meshnode/cmd/meshnode/display/dashboard"
	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/display/screen"
	"meshnode/node/portable/api"
)

// minEventLines is how many lines the other lists leave for events.
const minEventLines = 4

func newHint(format string, args ...any) screenLine {
	return screenLine{"", "  " + fmt.Sprintf(format, args...)}
}

// scrollLines returns at most height lines, of which the last says whether more follow.
func (v *View) scrollLines(lines []screenLine, height int) []screenLine {
	v.row = max(min(v.row, len(lines)-height), 0)
	lines = lines[v.row:]
	if len(lines) <= height || height < 2 {
		return lines
	}
	return append(lines[:height-1], newHint("↓ %d more lines", len(lines)-height+1))
}

// eventGroup is one event, or all recurring events of a kind and an app.
type eventGroup struct {
	worst api.Event // the newest of them, if several are as bad
	count int
}

// groupEvents returns the groups in the order of the events that they are named after, newest first.
func groupEvents(events []api.Event) (groups []eventGroup) {
	indexes := make(map[[2]string]int)
	for _, e := range slices.Backward(events) {
		key := [2]string{e.Kind, e.App}
		i, isKnown := indexes[key]
		if !e.IsRecurring() || !isKnown {
			if e.IsRecurring() {
				indexes[key] = len(groups)
			}
			groups = append(groups, eventGroup{e, 1})
			continue
		}
		groups[i].count++
		if rankEvent(e) < rankEvent(groups[i].worst) {
			groups[i].worst = e
		}
	}
	slices.SortStableFunc(groups, func(a, b eventGroup) int { return b.worst.Time.Compare(a.worst.Time) })
	return groups
}

// rankEvent is lowest for the worst.
func rankEvent(e api.Event) int {
	return slices.Index([]string{api.SeverityCritical, api.SeverityWarning, api.SeverityNote, ""}, e.Severity)
}

func formatEventPrefix(e api.Event) string {
	format := time.TimeOnly
	if needsDate(e.Time) {
		format = "Jan 2 15:04"
	}
	return severityMarker(e.Severity) + " " + e.Time.Local().Format(format) + "  "
}

// drawAllEvents renders every event with its whole text, newest first.
func (v *View) drawAllEvents() (lines []screenLine) {
	for _, e := range slices.Backward(v.Events) {
		prefix := formatEventPrefix(e)
		indent := layout.Columns(prefix)
		for _, text := range layout.Wrap(screen.Line(e.Text), v.Width-indent) {
			lines = append(lines, screenLine{e.Severity, prefix + text})
			prefix = strings.Repeat(" ", indent)
		}
	}
	if v.HasOlderEvents {
		lines = append(lines, v.drawEventsHint())
	}
	return lines
}

// drawEvents renders a line for each group of events, in at most height lines.
func (v *View) drawEvents(height int) (lines []screenLine) {
	for _, g := range groupEvents(v.Events) {
		prefix := formatEventPrefix(g.worst)
		if g.count > 1 { // before the text, whose end may be cut
			prefix += fmt.Sprintf("(worst of %d) ", g.count)
		}
		lines = append(lines, screenLine{g.worst.Severity, prefix + g.worst.Text})
	}
	if len(lines) == len(v.Events) && len(lines) <= height && !v.HasOlderEvents {
		return lines
	}
	return append(lines[:min(len(lines), max(height-1, 0))], v.drawEventsHint())
}

func (v *View) drawEventsHint() screenLine {
	command := "meshnode events"
	if v.app != "" {
		command += " " + api.ShellQuote(v.app)
	}
	return newHint("more events: %s -n %d", command, api.MaxEvents)
}

// drawRoutes renders the routes that matter most in at most height lines, or in one if that is too little for a table.
func (v *View) drawRoutes(height int) []screenLine {
	const frame = 2 // an empty line and the header
	if len(v.Routes) == 0 || (v.app == "" && v.tab != tabApps) {
		return nil
	}
	command := fmt.Sprintf("meshnode routes %s -all", api.ShellQuote(v.Routes[0].App))
	count := len(v.Routes)
	if count > height-frame {
		count = height - frame - 1
	}
	if count < 1 {
		return []screenLine{newHint("%s: %s", layout.Plural(len(v.Routes), "route"), command)}
	}
	lines := []screenLine{{}}
	for text := range strings.Lines(FormatRoutes(dashboard.ChooseRoutes(v.Routes, count), v.Width-3)) {
		lines = append(lines, screenLine{"", "   " + strings.TrimSuffix(text, "\n")})
	}
	if count < len(v.Routes) {
		lines = append(lines, newHint(" and %d more: %s", len(v.Routes)-count, command))
	}
	return lines
}

// drawLogs renders the app's newest lines.
func (v *View) drawLogs(height int) (lines []screenLine) {
	shown := v.Logs
	if len(shown) > height || v.HasOlderLogs {
		shown = shown[max(len(shown)-max(height-1, 0), 0):]
		lines = append(lines, newHint("older lines: meshnode logs %s -lines 1000", api.ShellQuote(v.app)))
	}
	for _, l := range shown {
		lines = append(lines, screenLine{"", fmt.Sprintf("  %s@%s  %s", l.Worker, l.Node, l.Text)})
	}
	return lines
}
