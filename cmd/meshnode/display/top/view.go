package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"meshnode/cmd/meshnode/display/dashboard"
	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/display/screen"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// View holds the data and UI state of the screen.
type View struct {
	dashboard.Snapshot
	Width, Height int
	Colour        bool

	staleReason string // why the data is out of date; empty if it is current
	app         string // the app shown in detail; "" for the overview
	tab         int
	row         int // selected row, or scroll offset
}

const (
	tabApps = iota
	tabServers
	tabEvents
	tabFindings
	numTabs
)

type screenLine struct{ severity, text string }

func severityMarker(severity string) string {
	return cmp.Or(map[string]string{api.SeverityCritical: "▲", api.SeverityWarning: "◆"}[severity], " ")
}

// Lines renders the screen, one string per line.
func (v *View) Lines() []string {
	all := []screenLine{{"", fmt.Sprintf("%s   %s, %s", cmp.Or(v.app, v.Name, "meshnode"), layout.Plural(len(v.Status.Members), "server"),
		layout.Plural(len(v.Status.Apps), "app"))}, {api.SeverityCritical, cmp.Or(v.staleReason, v.PartialError)}}
	height := v.Height - len(all) - 1
	switch {
	case v.app != "":
		all = append(all, v.drawApp(height)...)
	case v.tab == tabFindings:
		all = append(all, v.scrollLines(v.drawFindings(len(v.Status.Warnings)*v.Height, true), height)...)
	case v.tab == tabEvents:
		all = append(all, v.scrollLines(v.drawAllEvents(), height)...)
	default:
		top := append(v.drawFindings(height/2+1, false), screenLine{}, v.drawChart(), screenLine{})
		if c := v.Status.Capacity; c != nil && v.tab != tabApps {
			top = append(top, screenLine{"", "  " + c.String()}, screenLine{})
		}
		room := height - len(top) - len(v.drawEvents(minEventLines)) - 1
		table := v.drawTable(room - len(v.drawRoutes(1)))
		routes := v.drawRoutes(room - len(table))
		events := v.drawEvents(height - len(top) - len(table) - len(routes) - 1)
		all = slices.Concat(all, top, table, routes, []screenLine{{}}, events)
	}
	all = append(all, make([]screenLine, v.Height)...)[:max(v.Height-1, 0)]
	keys := " Tab apps, servers, events, findings   ↑↓ move   Enter open   q quit"
	if v.app != "" {
		keys = " Esc back   q quit"
	}
	var out []string
	for _, l := range append(all, screenLine{"", keys}) {
		text := truncateEnd(screen.Line(l.text), v.Width)
		if colour := map[string]string{api.SeverityCritical: "31", api.SeverityWarning: "33"}[l.severity]; v.Colour && colour != "" {
			text = "\x1b[" + colour + "m" + text + "\x1b[0m"
		}
		out = append(out, text)
	}
	return out
}

func truncateEnd(text string, width int) string {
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

// drawFindings renders the cluster's warnings in at most height lines. Only the first warning may overflow and be cut off.
func (v *View) drawFindings(height int, all bool) (lines []screenLine) {
	findings := slices.DeleteFunc(slices.Clone(v.Status.Warnings), func(w api.Warning) bool {
		isOfAnotherApp := v.app != "" && w.App != "" && w.App != v.app // the loss of a server concerns every app
		return isOfAnotherApp || (!all && w.Severity == api.SeverityNote)
	})
	if len(findings) == 0 {
		return []screenLine{v.drawVerdict()}
	}
	for i, w := range findings {
		var next []screenLine
		for j, text := range layout.Wrap(screen.Line(w.What), v.Width-2) {
			next = append(next, screenLine{w.Severity, map[bool]string{true: severityMarker(w.Severity), false: " "}[j == 0] + " " + text})
		}
		if detail := strings.Trim(DescribeExtent(w, time.Local)+"; "+w.Remedy, "; "); i == 0 || all {
			for _, text := range layout.Wrap(screen.Line(detail), v.Width-2) {
				next = append(next, screenLine{"", "  " + text})
			}
		}
		if i > 0 && len(lines)+len(next) >= height {
			return append(lines, screenLine{"", fmt.Sprintf("  and %d more, in the tab findings", len(findings)-i)})
		}
		lines = append(lines, next...)
	}
	return lines
}

// drawVerdict stands in for findings where there are none. That is good news only if everything could be read.
func (v *View) drawVerdict() screenLine {
	unheard := v.Status.ListUnheard()
	switch {
	case v.staleReason != "":
		return screenLine{api.SeverityCritical, "▲ The state is unknown"}
	case v.app != "" && !slices.ContainsFunc(v.Status.Apps, func(a api.AppStatus) bool { return a.App == v.app }):
		return screenLine{api.SeverityWarning, "◆ " + v.app + " no longer exists"}
	case len(unheard) > 0:
		return screenLine{api.SeverityWarning, "◆ " + api.DescribeUnheard(unheard, "figures")}
	case v.PartialError != "":
		return screenLine{api.SeverityWarning, "◆ No problem is known, but not everything could be read"}
	}
	return screenLine{"", "● All is well"}
}

// DescribeExtent describes when a warning began and how many requests it has affected.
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

// needsDate reports whether t is so old that its time of day alone could be mistaken for today's.
func needsDate(t time.Time) bool { return time.Since(t) > 20*time.Hour }

func (v *View) drawChart() screenLine {
	bars, peak := []rune(" ▁▂▃▄▅▆▇█"), 1e-9
	for _, p := range v.History {
		peak = max(peak, p.Requests)
	}
	var chart []rune
	for _, p := range v.History {
		// Shade intervals in which at least a tenth of the requests were slow or failed.
		if p.Slow+p.Failed >= p.Requests/10 && p.Requests > 0 {
			chart = append(chart, '▒')
		} else {
			// Scale to bars 1-8. The min term adds 1 for any traffic at all, so only idle intervals are blank.
			chart = append(chart, bars[int(p.Requests/peak*7.99+min(p.Requests*1e6, 1))%len(bars)])
		}
	}
	return screenLine{"", fmt.Sprintf("  requests, 1 h  %60s", string(chart))}
}

// FormatTraffic returns the table cells for p50, p99, failed requests and requests per second.
func FormatTraffic(t *api.Traffic) []string {
	if t == nil || t.Total == 0 {
		return []string{"-", "-", "-", "-"}
	}
	return []string{FormatSeconds(t.P50), FormatSeconds(t.P99), fmt.Sprint(t.Failed), layout.HumanRate(t.PerSecond)}
}

// FormatWorkers returns "ready/desired", or the state of a stopped app or of a run-once program (a job or a deploy step).
func FormatWorkers(a api.AppStatus) string {
	switch {
	case a.Stopped:
		return "stopped"
	case a.Step == string(spec.Failed), a.RunFailed:
		return "failed"
	case a.Waits && a.Ready == 0:
		return "waits"
	case a.Ended > 0 && a.Ready == 0 && a.Ended >= a.Workers:
		return "has run"
	}
	return fmt.Sprintf("%d/%d", a.Ready, a.Workers)
}

func formatMemory(bytes uint64) string {
	if bytes == 0 {
		return "-" // not measured
	}
	return layout.HumanBytes(bytes)
}

// FormatSeconds formats a latency given in seconds.
func FormatSeconds(seconds float64) string {
	return api.FormatLatency(time.Duration(seconds * float64(time.Second)))
}

func (v *View) worstSeverity(matches func(api.Warning) bool) string {
	if i := slices.IndexFunc(v.Status.Warnings, matches); i >= 0 && v.Status.Warnings[i].Severity != api.SeverityNote {
		return v.Status.Warnings[i].Severity
	}
	return ""
}

type tableRow struct {
	severity string
	cells    []string
}

// listRows returns the header and rows of the current tab, most severe problems first.
func (v *View) listRows() (header []string, rows []tableRow) {
	if header = []string{"APP", ">P50", ">P99", ">FAILED", ">REQ/S", ">WORKERS", ">MEMORY", ">RELEASE"}; v.tab == tabApps {
		for _, a := range v.Status.Apps {
			rows = append(rows, tableRow{v.worstSeverity(func(w api.Warning) bool { return w.App == a.App }),
				slices.Concat([]string{a.App}, FormatTraffic(a.Requests),
					[]string{FormatWorkers(a), formatMemory(a.Memory), fmt.Sprint(a.Release)})})
		}
	} else {
		header = []string{"SERVER", "STATUS", "ROLE", ">CPU", ">FREE MEMORY", ">FREE DISK", ">CONNS"}
		for _, m := range v.Status.Members {
			cells := []string{m.Node, FormatStatus(m), FormatRole(m), "-", "-", "-", "-"}
			if m.Free != nil {
				copy(cells[3:], []string{layout.HumanShare(m.Load), layout.HumanBytes(m.Free.Memory), layout.HumanBytes(m.Free.Disk),
					fmt.Sprint(m.Connections)})
			}
			rows = append(rows, tableRow{v.worstSeverity(func(w api.Warning) bool { return w.Subject == m.Node }), cells})
		}
	}
	slices.SortStableFunc(rows, func(a, b tableRow) int {
		return cmp.Compare(api.SeverityRank(a.severity), api.SeverityRank(b.severity))
	})
	return header, rows
}

func (v *View) drawTable(height int) []screenLine {
	header, rows := v.listRows()
	total := len(rows)
	v.row, height = max(min(v.row, total-1), 0), max(height-1, 1)
	if total > height { // room for the line that says so
		height = max(height-1, 1)
	}
	first := max(v.row-height+1, 0)
	rows = rows[first:min(first+height, len(rows))]
	t := layout.NewTable(header...)
	for _, r := range rows {
		t.Row(r.cells...)
	}
	texts := strings.Split(t.Fit(v.Width-3, "RELEASE", "MEMORY", "CONNS", "ROLE", "FREE DISK", "REQ/S").String(), "\n")
	lines := []screenLine{{"", "   " + texts[0]}}
	for i, r := range rows {
		cursor := map[bool]string{true: ">", false: " "}[first+i == v.row]
		lines = append(lines, screenLine{r.severity, severityMarker(r.severity) + cursor + " " + texts[i+1]})
	}
	if len(rows) < total {
		lines = append(lines, newHint(" rows %d to %d of %d; ↑↓ for the others", first+1, first+len(rows), total))
	}
	return lines
}

func (v *View) drawApp(height int) []screenLine {
	lines := append(v.drawFindings(height/2+1, false), screenLine{}, v.drawChart())
	for _, a := range v.Status.Apps {
		if r := a.Requests; a.App == v.app && r != nil && r.Total > 0 {
			lines = append(lines, screenLine{"", fmt.Sprintf("  p50 %s, p99 %s; mean: queue %s, worker %s, client %s", FormatSeconds(r.P50),
				FormatSeconds(r.P99), FormatSeconds(r.Queue), FormatSeconds(r.Worker), FormatSeconds(r.Client))})
		}
	}
	events := v.drawEvents(minEventLines)
	lines = append(lines, v.drawRoutes((height-len(lines)-len(events))/2)...)
	lines = slices.Concat(lines, []screenLine{{}}, events, []screenLine{{}})
	return append(lines, v.drawLogs(height-len(lines))...)
}

// FormatRole formats a server's role in the cluster.
func FormatRole(m api.MemberStatus) string {
	if m.Temporary && (m.Role == "" || m.Role == "non-voter") {
		return "temporary"
	}
	return layout.OrDash(m.Role)
}

// FormatStatus formats a server's status, distinguishing a clean shutdown from a failure.
func FormatStatus(m api.MemberStatus) string {
	if m.Stopped {
		return "stopped"
	}
	return m.Status
}

// FormatRoutes returns a table of one app's routes. routes must not be empty.
func FormatRoutes(routes []api.SiteRoute, width int) string {
	t := layout.NewTable("ROUTES OF "+routes[0].App, ">REQUESTS", ">FAILED", ">P50", ">P99", ">TOTAL TIME", ">GAVE UP", ">CACHED")
	for _, r := range routes {
		t.Row(r.Route, fmt.Sprint(r.Requests), fmt.Sprint(r.Failed), FormatSeconds(r.P50), FormatSeconds(r.P99), FormatSeconds(r.Seconds),
			fmt.Sprint(r.Abandoned), fmt.Sprintf("%d%%", 100*r.Cached/max(r.Requests, 1)))
	}
	return t.Fit(width, "P99", "GAVE UP", "CACHED", "REQUESTS").String()
}
