package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"time"

	"meshnode/e2e/bench/contender"
	"meshnode/e2e/bench/front"
)

const builds = "two builds"

// runBuilds compares the nodes' CPU time for a request with that of an earlier build.
func runBuilds(ctx context.Context, j job, r *result) error {
	if j.Before == "" {
		return fmt.Errorf("no earlier build: name one with BEFORE=: %w", errors.ErrUnsupported)
	}
	service, err := j.cheap()
	if err != nil {
		return err
	}
	return comparison{
		fronts: [2]string{j.Contender, j.Contender}, bins: [2]string{j.Before, j.Bin}, service: service,
		measured: func(p front.Processes) []int { return slices.Concat(p.Own, p.Back) },
		loads:    map[string]loadFunc{"http1": measureHTTP1, "http2": measureHTTP2},
	}.run(ctx, j.Dir, r)
}

func measureHTTP1(ctx context.Context, url string, measured []int) (float64, error) {
	round := result{Figures: make(map[string]float64)}
	err := saturation{url: url, conns: forwardConns, time: 2 * time.Second, parties: []party{{"measured", measured}}}.run(ctx, &round, "")
	if failed := round.Figures["failed"]; err == nil && failed > 0 {
		err = fmt.Errorf("%.0f requests failed", failed)
	}
	return round.Figures["measured_us"], err
}

func measureHTTP2(ctx context.Context, url string, measured []int) (float64, error) {
	const requests = 30000
	before := contender.CPU(measured)
	out, err := exec.CommandContext(ctx, "h2load", "-c16", "-m8", fmt.Sprint("-n", requests), url).CombinedOutput()
	if err != nil || !strings.Contains(string(out), fmt.Sprintf(" %d succeeded", requests)) {
		return 0, errors.Join(err, fmt.Errorf("h2load: %s", contender.Last(string(out), 900)))
	}
	return float64((contender.CPU(measured) - before).Microseconds()) / requests, nil
}

func buildsTable(results []result) string {
	head := []string{"front", "HTTP/1.1 before", "now", "more, %", "HTTP/2 before", "now", "more, %"}
	return table("Beside an earlier build: CPU time of the nodes, us a request", head,
		rowsOf(results, kindBuilds, "", len(head), func(_, name string, rs []result) []string {
			row := []string{policyOf(name)}
			for _, p := range []string{"http1", "http2"} {
				row = append(row, figure(rs, p+"_before_us", "%.1f"), figure(rs, p+"_us", "%.1f"),
					figure(rs, p+"_more_percent", "%.1f")+" ± "+figure(rs, p+"_error", "%.1f"))
			}
			return row
		}))
}
