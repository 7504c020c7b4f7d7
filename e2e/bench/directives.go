package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"meshnode/e2e/bench/front"
)

const (
	directives     = "directives of a site"
	directiveRound = time.Second
	directivePairs = 30 // rounds with the directives, and as many without
)

// directiveSets returns the flags that set five directives on a site, and the flags that clear them.
func directiveSets() (with, without []string) {
	return []string{"-header", "X-Frame-Options: DENY", "-header", "X-Powered-By:", "-request-header", "X-Tenant: eu", "-deny", "203.0.113.0/24", "-basic-auth", "ann:secret", "-redirect", "/old/*=/new/*"},
		[]string{"-header", "", "-request-header", "", "-deny", "", "-basic-auth", "", "-redirect", ""}
}

// runDirectives measures the cost of a request with and without five directives. It uses the same processes and clients for both, in pairs
// of rounds whose order alternates.
func runDirectives(ctx context.Context, j job, f front.Front, r *result) error {
	m, ok := f.(*front.Mesh)
	if !ok {
		return errors.New("only meshnode can be changed while it runs")
	}
	s, err := j.cheap()
	if err != nil {
		return err
	}
	if err := f.Open(ctx, s); err != nil {
		return err
	}
	settled()
	with, without := directiveSets()
	w := saturation{url: "http://" + f.Doors()[0] + "/", conns: forwardConns, header: "Authorization: Basic YW5uOnNlY3JldA==",
		time: directiveRound, parties: []party{{"front", f.Processes().Own}}}
	costs := make(map[string][]float64)
	for i := range 2 * directivePairs {
		key, flags := "without", without
		if i%4 == 1 || i%4 == 2 {
			key, flags = "with", with
		}
		if err := m.Change(ctx, flags...); err != nil {
			return err
		}
		if err := w.sendOne(ctx); err != nil { // the first request pays for the password check
			return err
		}
		round := result{Figures: make(map[string]float64)}
		if err := w.run(ctx, &round, ""); err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
		if round.Figures["failed"] > 0 {
			return fmt.Errorf("%s: %.0f requests failed", key, round.Figures["failed"])
		}
		costs[key] = append(costs[key], round.Figures["front_us"])
	}
	lowCost := func(key string) float64 { // background load only ever makes a round more expensive
		all := slices.Sorted(slices.Values(costs[key]))
		return median(all[:len(all)/2])
	}
	r.Figures["with_us"], r.Figures["without_us"], r.Figures["more_percent"] =
		lowCost("with"), lowCost("without"), 100*(lowCost("with")/lowCost("without")-1)
	return nil
}

// sendOne sends a single request with the load's URL and header.
func (w saturation) sendOne(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, w.url, nil)
	if err != nil {
		return err
	}
	name, value, _ := strings.Cut(w.header, ": ")
	req.Header.Set(name, value)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	_, err = io.Copy(io.Discard, res.Body)
	return err
}

func directivesTable(results []result) string {
	rows := rowsOf(results, kindDirectives, "", 4, func(_, name string, rs []result) []string {
		return []string{policyOf(name), figure(rs, "without_us", "%.2f"), figure(rs, "with_us", "%.2f"), spread(rs, "more_percent", "%.1f")}
	})
	text := table("What five directives of a site cost", []string{"front", "us a request without", "with", "more, %"}, rows)
	if text == "" {
		return ""
	}
	return text +
		fmt.Sprintf("\nProcessor time of the front. One site with `headers`, `request_headers`, `deny`, `basic_auth` and `redirects`, "+
			"and without: %d turns each of %.0f s, one after the other, with the same processes; the median of the cheaper half.\n",
			directivePairs, directiveRound.Seconds())
}
