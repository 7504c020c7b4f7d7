package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"meshnode/e2e/bench/contender"
	"meshnode/e2e/bench/front"
)

const (
	builds      = "two builds"
	buildStarts = 6 // of both clusters
	buildTurns  = 4 // of each build after a start, for each protocol
)

// runBuilds compares the CPU time for a request with that of an earlier build. Both clusters run side by side and take short
// turns, because whole rounds differ by more than the few percent that matter here. Two starts of one build differ too, so
// the clusters start several times, and swap their order and their addresses.
func runBuilds(ctx context.Context, j job, r *result) error {
	if j.Before == "" {
		return fmt.Errorf("no earlier build: name one with BEFORE=: %w", errors.ErrUnsupported)
	}
	costs := make(map[string][]float64)
	for start := range buildStarts {
		if err := takeTurns(ctx, j, start, costs); err != nil {
			return err
		}
	}
	for _, protocol := range []string{"http1", "http2"} {
		before, now := costs[protocol+"_before_us"], costs[protocol+"_us"]
		var ratios []float64
		for i := range now {
			ratios = append(ratios, now[i]/before[i])
		}
		r.Figures[protocol+"_before_us"], r.Figures[protocol+"_us"] = median(before), median(now)
		r.Figures[protocol+"_more_percent"] = 100 * (median(ratios) - 1)
	}
	return nil
}

// takeTurns starts a cluster of each build, and appends the cost of each turn to its figure.
func takeTurns(ctx context.Context, j job, start int, costs map[string][]float64) (err error) {
	bins, figures := [2]string{j.Before, j.Bin}, [2]string{"_before_us", "_us"}
	var fronts [2]front.Front
	for subnet, k := range []int{start % 2, 1 - start%2} {
		dir := filepath.Join(j.Dir, fmt.Sprint(start, "-", k))
		f, newErr := front.New(j.Contender, bins[k], dir)
		s, serviceErr := j.cheap()
		if err := errors.Join(newErr, serviceErr, os.Mkdir(dir, 0o755)); err != nil {
			return err
		}
		fronts[k], f.(*front.Mesh).Subnet = f, subnet
		defer func() { err = errors.Join(err, f.Close()) }()
		if err := f.Open(ctx, s); err != nil {
			return err
		}
	}
	settled()
	for protocol, turn := range map[string]func(context.Context, string, []int) (float64, error){"http1": turnOfHTTP1, "http2": turnOfHTTP2} {
		for i := range buildTurns {
			for _, k := range []int{i % 2, 1 - i%2} {
				p := fronts[k].Processes()
				cost, err := turn(ctx, "http://"+fronts[k].Doors()[0]+"/", append(p.Own, p.Back...))
				if err != nil {
					return err
				}
				costs[protocol+figures[k]] = append(costs[protocol+figures[k]], cost)
			}
		}
	}
	return nil
}

func turnOfHTTP1(ctx context.Context, url string, nodes []int) (float64, error) {
	turn := result{Figures: make(map[string]float64)}
	err := saturation{url: url, conns: forwardConns, time: time.Second, parties: []party{{"nodes", nodes}}}.run(ctx, &turn, "")
	if failed := turn.Figures["failed"]; err == nil && failed > 0 {
		err = fmt.Errorf("%.0f requests failed", failed)
	}
	return turn.Figures["nodes_us"], err
}

func turnOfHTTP2(ctx context.Context, url string, nodes []int) (float64, error) {
	const requests = 40000 // the kernel counts CPU time in steps of 10 ms
	before := contender.CPU(nodes)
	out, err := exec.CommandContext(ctx, "h2load", "-c16", "-m8", fmt.Sprint("-n", requests), url).CombinedOutput()
	if err != nil || !strings.Contains(string(out), fmt.Sprintf(" %d succeeded", requests)) {
		return 0, errors.Join(err, fmt.Errorf("h2load: %s", contender.Last(string(out), 900)))
	}
	return float64((contender.CPU(nodes) - before).Microseconds()) / requests, nil
}

func buildsTable(results []result) string {
	head := []string{"front", "HTTP/1.1 before", "now", "more, %", "HTTP/2 before", "now", "more, %"}
	return table("Beside an earlier build: CPU time of the nodes, us a request", head,
		rowsOf(results, kindBuilds, "", len(head), func(_, name string, rs []result) []string {
			row := []string{policyOf(name)}
			for _, p := range []string{"http1", "http2"} {
				row = append(row, figure(rs, p+"_before_us", "%.1f"), figure(rs, p+"_us", "%.1f"), spread(rs, p+"_more_percent", "%.1f"))
			}
			return row
		}))
}
