package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"time"

	"meshnode/balancer/stats"
)

// RoutesQuery requests a site's statistics per route. The values method encodes it as a URL query, and from decodes it.
type RoutesQuery struct{ App string }

func (q RoutesQuery) values() url.Values { return url.Values{"app": {q.App}} }

func (RoutesQuery) from(r Request) (RoutesQuery, error) {
	return RoutesQuery{App: r.http.URL.Query().Get("app")}, nil
}

// RouteNames selects the routes to fetch from a server, by app. An empty list selects all of the app's routes.
type RouteNames map[string][]string

// SiteRoute is a route's request statistics for the last half hour, from all servers that respond.
type SiteRoute struct {
	App       string          `json:"app"`         // the app that serves it
	Route     string          `json:"route"`       // method and pattern, like `GET /orders/:id`, or `(other)`
	Requests  uint64          `json:"requests"`    // number of requests
	Failed    uint64          `json:"failed"`      // requests with a status of 500 or higher
	Abandoned uint64          `json:"abandoned"`   // requests whose clients gave up before the response
	Cached    uint64          `json:"cached"`      // requests that a node has answered from memory
	Seconds   float64         `json:"seconds"`     // total time spent in workers
	P50       float64         `json:"p50_seconds"` // median latency
	P99       float64         `json:"p99_seconds"` // 99th percentile latency
	Release   stats.Outcomes  `json:"release"`     // outcomes of the first requests of the current release
	Before    stats.Outcomes  `json:"before"`      // outcomes of the requests before that release
	Failures  []stats.Failure `json:"failures"`    // the last five, the newest first
}

// HarmReports is what one server knows about requests that harm others.
type HarmReports struct {
	Node string                     `json:"node"`
	Apps map[string]json.RawMessage `json:"apps"` // each a confine.Report, which the client does not link
}

// ReadFailureLogs returns a worker's output during a failed request. Long output is cut to the error lines around the request's end.
func (c *Client) ReadFailureLogs(ctx context.Context, app string, f stats.Failure) (lines []LogLine, err error) {
	const margin, maxLines = 500 * time.Millisecond, 60
	q := LogQuery{Apps: []string{app}, Node: f.Node, Lines: MaxLogLines,
		Since: f.Time.Add(-margin - time.Duration(f.Seconds*float64(time.Second))), Until: f.Time.Add(margin)}
	err = c.ReadLines(ctx, OpLogs, q, func(l LogLine) error {
		if l.Kind == KindUnreachable {
			return fmt.Errorf("%s cannot be reached: %s", l.Node, l.Text)
		} else if l.Kind == "" &&
			(l.Worker == f.Worker || l.Worker == "" || f.Worker == "") {
			lines = append(lines, l)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	printed := len(lines)
	if len(lines) > maxLines && slices.ContainsFunc(lines, func(l LogLine) bool { return l.Stream == StreamErr }) {
		lines = slices.DeleteFunc(lines, func(l LogLine) bool { return l.Stream != StreamErr })
	}
	end, _ := slices.BinarySearchFunc(lines, f.Time, func(l LogLine, t time.Time) int { return l.Time.Compare(t) })
	lines = lines[max(min(end-maxLines/2, len(lines)-maxLines), 0):]
	lines = lines[:min(len(lines), maxLines)]
	if len(lines) < printed {
		text := fmt.Sprintf("(%d more lines are left out; see: %s)", printed-len(lines), formatLogsCommand(app, q))
		lines = append(lines, LogLine{Time: f.Time, Node: f.Node, App: app, Kind: KindCut, Text: text})
	}
	return lines, nil
}

// formatLogsCommand returns the command that prints at least the lines of q. It names whole seconds, so the end is rounded up.
func formatLogsCommand(app string, q LogQuery) string {
	command := "meshnode logs " + ShellQuote(app)
	if q.Node != "" {
		command += " -node " + ShellQuote(q.Node)
	}
	since, until := q.Since.UTC(), q.Until.UTC().Add(time.Second)
	return fmt.Sprintf("%s -since %s -until %s", command, since.Format(time.RFC3339), until.Format(time.RFC3339))
}
