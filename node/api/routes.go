package api

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"time"

	"meshnode/balancer/stats"
)

// RoutesQuery asks for the routes of a site.
type RoutesQuery struct{ App string }

func (q RoutesQuery) values() url.Values { return url.Values{"app": {q.App}} }

func (RoutesQuery) from(r Request) (RoutesQuery, error) {
	return RoutesQuery{App: r.http.URL.Query().Get("app")}, nil
}

// RouteNames asks a server for routes, by app. No names stand for all routes of the app.
type RouteNames map[string][]string

// SiteRoute is a route's requests of the last half hour, on all servers that answer.
type SiteRoute struct {
	App      string          `json:"app"`         // the app of its site
	Route    string          `json:"route"`       // method and pattern, like `GET /orders/:id`, or `(other)`
	Requests uint64          `json:"requests"`    // all of them
	Failed   uint64          `json:"failed"`      // those with a status of 500 or more
	Seconds  float64         `json:"seconds"`     // their time in workers, together
	P50      float64         `json:"p50_seconds"` // half of them took at most so long
	P99      float64         `json:"p99_seconds"` // 99 % took at most so long
	Release  stats.Outcomes  `json:"release"`     // the first requests of the present release
	Before   stats.Outcomes  `json:"before"`      // those before that release
	Failures []stats.Failure `json:"failures"`    // the last five, the newest first
}

// ReadFailureLogs returns what a worker has printed while a request failed. Of many lines it keeps the errors around the failure's end.
func (c *Client) ReadFailureLogs(ctx context.Context, app string, f stats.Failure) (lines []LogLine, err error) {
	const margin, shown = 500 * time.Millisecond, 60
	q := LogQuery{Apps: []string{app}, Node: f.Node, Lines: MaxLogLines,
		Since: f.Time.Add(-margin - time.Duration(f.Seconds*float64(time.Second))), Until: f.Time.Add(margin)}
	err = c.ReadLines(ctx, OpLogs, q, func(l LogLine) error {
		if l.Kind == KindUnreachable {
			return fmt.Errorf("%s cannot be reached: %s", l.Node, l.Text)
		} else if l.Kind == "" && (l.Worker == f.Worker || l.Worker == "" || f.Worker == "") {
			lines = append(lines, l)
		}
		return nil
	})
	if len(lines) > shown && slices.ContainsFunc(lines, func(l LogLine) bool { return l.Stream == StreamErr }) {
		lines = slices.DeleteFunc(lines, func(l LogLine) bool { return l.Stream != StreamErr })
	}
	end, _ := slices.BinarySearchFunc(lines, f.Time, func(l LogLine, t time.Time) int { return l.Time.Compare(t) })
	lines = lines[max(min(end-shown/2, len(lines)-shown), 0):]
	return lines[:min(len(lines), shown)], err
}
