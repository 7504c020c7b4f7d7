package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"meshnode/cmd/meshnode/dashboard"
	"meshnode/cmd/meshnode/layout"
	"meshnode/cmd/meshnode/screen"
	"meshnode/node/api"
	"meshnode/store/spec"
)

// View is what is on the screen.
type View struct {
	dashboard.Snapshot
	Width, Height int
	Colour        bool

	problem string // why the snapshot is old
	app     string // that is open
	tab     int
	row     int
}

// The tabs.
const (
	tabApps = iota
	tabServers
	tabEvents
	tabFindings
	tabs
)

// line is one of the screen, with the severity that colours it.
type line struct{ severity, text string }

func markOf(severity string) string {
	return cmp.Or(map[string]string{api.SeverityCritical: "▲", api.SeverityWarning: "◆"}[severity], " ")
}

// Lines returns the screen.
func (v *View) Lines() []string {
	all := []line{{"", fmt.Sprintf("%s   %s, %s", cmp.Or(v.app, v.Name, "meshnode"), layout.Plural(len(v.Status.Members), "server"),
		layout.Plural(len(v.Status.Apps), "app"))}, {api.SeverityCritical, cmp.Or(v.problem, v.Missing)}}
	room := v.Height - len(all) - 1
	switch {
	case v.app != "":
		all = append(all, v.drawApp(room)...)
	case v.tab == tabFindings:
		all = append(all, v.scroll(v.drawFindings(len(v.Status.Warnings)*v.Height, true), room)...)
	case v.tab == tabEvents:
		all = append(all, v.scroll(v.drawEvents(true), room)...)
	default:
		top := append(v.drawFindings(room/2+1, false), line{}, v.drawChart(), line{})
		if c := v.Status.Capacity; c != nil && v.tab != tabApps {
			top = append(top, line{"", "  " + c.String()}, line{})
		}
		events := v.drawEvents(false)
		table := v.drawTable(room - len(top) - min(len(events), 3) - 1)
		routes := v.drawRoutes(room - len(top) - len(table) - min(len(events), 3) - 1)
		all = slices.Concat(all, top, table, routes, []line{{}}, events)
	}
	all = append(all, make([]line, v.Height)...)[:max(v.Height-1, 0)]
	keys := " Tab apps, servers, events, findings   ↑↓ move   Enter open   q quit"
	if v.app != "" {
		keys = " Esc back   q quit"
	}
	var out []string
	for _, l := range append(all, line{"", keys}) {
		text := cutAtEnd(screen.Line(l.text), v.Width)
		if colour := map[string]string{api.SeverityCritical: "31", api.SeverityWarning: "33"}[l.severity]; v.Colour && colour != "" {
			text = "\x1b[" + colour + "m" + text + "\x1b[0m"
		}
		out = append(out, text)
	}
	return out
}

func cutAtEnd(text string, width int) string {
	if layout.Columns(text) <= width {
		return text
	}
	used := 0
	for i, char := range text {
		if used += layout.Columns(string(char)); used >= width {
			return text[:i] + "…"
		}
	}
	return text
}

func (v *View) scroll(lines []line, room int) []line {
	v.row = max(min(v.row, len(lines)-room), 0)
	return lines[v.row:]
}

// drawFindings fills at most so many lines. A finding is never cut, except for the first.
func (v *View) drawFindings(room int, all bool) (lines []line) {
	findings := slices.DeleteFunc(slices.Clone(v.Status.Warnings), func(w api.Warning) bool {
		return v.app != "" && w.App != v.app || !all && w.Severity == api.SeverityNote
	})
	if len(findings) == 0 {
		return []line{{"", "● All is well"}}
	}
	for i, w := range findings {
		var next []line
		for j, text := range layout.Wrap(screen.Line(w.What), v.Width-2) {
			next = append(next, line{w.Severity, map[bool]string{true: markOf(w.Severity), false: " "}[j == 0] + " " + text})
		}
		if detail := strings.Trim(DescribeExtent(w, time.Local)+"; "+w.Remedy, "; "); i == 0 || all {
			for _, text := range layout.Wrap(screen.Line(detail), v.Width-2) {
				next = append(next, line{"", "  " + text})
			}
		}
		if i > 0 && len(lines)+len(next) >= room {
			return append(lines, line{"", fmt.Sprintf("  and %d more, in the tab findings", len(findings)-i)})
		}
		lines = append(lines, next...)
	}
	return lines
}

// DescribeExtent says since when a finding is there, and how many requests it has affected.
func DescribeExtent(w api.Warning, zone *time.Location) string {
	if w.Since.IsZero() || w.Severity == api.SeverityNote {
		return ""
	}
	format := "15:04:05 MST"
	if needsDate(w.Since) {
		format = "2006-01-02 15:04 MST"
	}
	text := "since " + w.Since.In(zone).Format(format)
	if w.Requests > 0 {
		text += ", " + layout.Plural(int(w.Requests), "request")
	}
	return text
}

// needsDate reports whether the time of day alone could be taken for today's.
func needsDate(t time.Time) bool { return time.Since(t) > 20*time.Hour }

func (v *View) drawChart() line {
	bars, peak := []rune(" ▁▂▃▄▅▆▇█"), 1e-9
	for _, p := range v.History {
		peak = max(peak, p.Requests)
	}
	var chart []rune
	for _, p := range v.History {
		if p.Slow+p.Failed >= p.Requests/10 && p.Requests > 0 {
			chart = append(chart, '▒') // slow or failing
		} else {
			chart = append(chart, bars[int(p.Requests/peak*7.99+min(p.Requests*1e6, 1))%len(bars)])
		}
	}
	return line{"", fmt.Sprintf("  requests, 1 h  %60s", string(chart))}
}

// FormatTraffic returns the cells p50, p99, failed, and requests a second.
func FormatTraffic(t *api.Traffic) []string {
	if t == nil || t.Total == 0 {
		return []string{"-", "-", "-", "-"}
	}
	return []string{FormatSeconds(t.P50), FormatSeconds(t.P99), fmt.Sprint(t.Failed), layout.HumanRate(t.PerSecond)}
}

// FormatWorkers says how many workers of an app are ready, or why none has to be.
func FormatWorkers(a api.AppStatus) string {
	switch {
	case a.Stopped:
		return "stopped"
	case a.Step == string(spec.Failed):
		return "failed"
	case a.Ended > 0 && a.Ready == 0 && a.Ended >= a.Workers:
		return "has run"
	}
	return fmt.Sprintf("%d/%d", a.Ready, a.Workers)
}

// FormatSeconds writes the time of a request.
func FormatSeconds(seconds float64) string {
	return api.FormatLatency(time.Duration(seconds * float64(time.Second)))
}

func (v *View) worstOf(concerns func(api.Warning) bool) string {
	if i := slices.IndexFunc(v.Status.Warnings, concerns); i >= 0 && v.Status.Warnings[i].Severity != api.SeverityNote {
		return v.Status.Warnings[i].Severity
	}
	return ""
}

type row struct {
	severity string
	cells    []string
}

// listRows returns the rows of the tab, those with a problem first.
func (v *View) listRows() (head []string, rows []row) {
	if head = []string{"APP", ">P50", ">P99", ">FAILED", ">REQ/S", ">WORKERS", ">MEMORY", ">RELEASE"}; v.tab == tabApps {
		for _, a := range v.Status.Apps {
			rows = append(rows, row{v.worstOf(func(w api.Warning) bool { return w.App == a.App }),
				slices.Concat([]string{a.App}, FormatTraffic(a.Requests),
					[]string{FormatWorkers(a), layout.HumanBytes(a.Memory), fmt.Sprint(a.Release)})})
		}
	} else {
		head = []string{"SERVER", "STATUS", "ROLE", ">CPU", ">FREE MEMORY", ">FREE DISK", ">CONNS"}
		for _, m := range v.Status.Members {
			cells := []string{m.Node, FormatStatus(m), FormatRole(m), "-", "-", "-", "-"}
			if m.Free != nil {
				copy(cells[3:], []string{layout.HumanShare(m.Load), layout.HumanBytes(m.Free.Memory), layout.HumanBytes(m.Free.Disk),
					fmt.Sprint(m.Connections)})
			}
			rows = append(rows, row{v.worstOf(func(w api.Warning) bool { return w.Subject == m.Node }), cells})
		}
	}
	slices.SortStableFunc(rows, func(a, b row) int { return cmp.Compare(api.RankOf(a.severity), api.RankOf(b.severity)) })
	return head, rows
}

func (v *View) drawTable(room int) []line {
	head, rows := v.listRows()
	v.row, room = max(min(v.row, len(rows)-1), 0), max(room-1, 1)
	first := max(v.row-room+1, 0)
	rows = rows[first:min(first+room, len(rows))]
	t := layout.NewTable(head...)
	for _, r := range rows {
		t.Row(r.cells...)
	}
	texts := strings.Split(t.Fit(v.Width-3, "RELEASE", "MEMORY", "CONNS", "ROLE", "FREE DISK", "REQ/S").String(), "\n")
	lines := []line{{"", "   " + texts[0]}}
	for i, r := range rows {
		cursor := map[bool]string{true: ">", false: " "}[first+i == v.row]
		lines = append(lines, line{r.severity, markOf(r.severity) + cursor + " " + texts[i+1]})
	}
	return lines
}

// drawEvents lists the newest first. The short list has one line for each, and only the last crash, run or failover of an app.
func (v *View) drawEvents(whole bool) (lines []line) {
	seen := make(map[string]bool)
	for _, e := range slices.Backward(v.Events) {
		if !whole && seen[e.Kind+e.App] {
			continue
		}
		seen[e.Kind+e.App] = e.Repeats()
		format := time.TimeOnly
		if needsDate(e.Time) {
			format = "Jan 2 15:04"
		}
		texts, begin := []string{e.Text}, markOf(e.Severity)+" "+e.Time.Local().Format(format)+"  "
		indent := layout.Columns(begin)
		if whole {
			texts = layout.Wrap(screen.Line(e.Text), v.Width-indent)
		}
		for _, text := range texts {
			lines, begin = append(lines, line{e.Severity, begin + text}), strings.Repeat(" ", indent)
		}
	}
	return lines
}

func (v *View) drawApp(room int) []line {
	lines := append(v.drawFindings(room/2+1, false), line{}, v.drawChart())
	for _, a := range v.Status.Apps {
		if r := a.Requests; a.App == v.app && r != nil && r.Total > 0 {
			lines = append(lines, line{"", fmt.Sprintf("  p50 %s, p99 %s; mean: queue %s, worker %s, client %s", FormatSeconds(r.P50),
				FormatSeconds(r.P99), FormatSeconds(r.Queue), FormatSeconds(r.Worker), FormatSeconds(r.Client))})
		}
	}
	lines = append(lines, v.drawRoutes((room-len(lines))/2)...)
	events := v.drawEvents(false)
	lines = append(append(append(lines, line{}), events[:min(len(events), 3)]...), line{})
	for _, l := range v.Logs[max(len(v.Logs)-max(room-len(lines), 0), 0):] {
		lines = append(lines, line{"", fmt.Sprintf("  %s@%s  %s", l.Worker, l.Node, l.Text)})
	}
	return lines
}

// FormatRole writes what a server is to the others.
func FormatRole(m api.MemberStatus) string {
	if m.Temporary && (m.Role == "" || m.Role == "non-voter") {
		return "temporary"
	}
	return layout.OrDash(m.Role)
}

// FormatStatus tells a server that was shut down from one that has failed.
func FormatStatus(m api.MemberStatus) string {
	if m.Stopped {
		return "stopped"
	}
	return m.Status
}

// FormatRoutes returns a table of one app's routes, of which there is at least one.
func FormatRoutes(routes []api.SiteRoute, width int) string {
	t := layout.NewTable("ROUTES OF "+routes[0].App, ">REQUESTS", ">FAILED", ">P50", ">P99", ">TOTAL TIME")
	for _, r := range routes {
		t.Row(r.Route, fmt.Sprint(r.Requests), fmt.Sprint(r.Failed), FormatSeconds(r.P50), FormatSeconds(r.P99), FormatSeconds(r.Seconds))
	}
	return t.Fit(width, "P99", "REQUESTS").String()
}

// drawRoutes fills at most so many lines.
func (v *View) drawRoutes(room int) (lines []line) {
	if len(v.Routes) == 0 || room < 4 || v.app == "" && v.tab != tabApps {
		return nil
	}
	lines = []line{{}}
	for text := range strings.Lines(FormatRoutes(dashboard.ChooseRoutes(v.Routes, room-2), v.Width-3)) {
		lines = append(lines, line{"", "   " + strings.TrimSuffix(text, "\n")})
	}
	return lines
}
