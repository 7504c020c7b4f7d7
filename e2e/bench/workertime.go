package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"meshnode/e2e/bench/front"
)

const (
	kindWorkerTime = "worker time"
	workerTime     = "a request in a Node.js worker"

	wholeTime = "a request to a Node.js site, front and worker together"

	plainNode    = "plain"
	earlierBuild = "earlier build"
)

// workerTimeJobs returns jobs that compare Contender with the front named in Mode.
func workerTimeJobs() []job {
	var out []job
	for _, pair := range [][2]string{{meshnode, plainNode}, {meshHTTP, nginxHTTP}} {
		out = append(out, job{Kind: kindWorkerTime, Name: workerTime, Contender: pair[0], Mode: pair[1]})
	}
	for _, other := range []string{earlierBuild, nginxHTTP} {
		out = append(out, job{Kind: kindWorkerTime, Name: wholeTime, Contender: meshHTTP, Mode: other})
	}
	return out
}

// runWorkerTime compares the CPU time of a keep-alive request in one Node.js worker, or in the worker and its front.
func runWorkerTime(ctx context.Context, j job, r *result) error {
	command, err := j.nodeApp()
	if err != nil {
		return err
	}
	c := comparison{
		fronts: [2]string{j.Mode, j.Contender}, bins: [2]string{j.Bin, j.Bin},
		service:  front.Service{Servers: 1, Nodes: 1, Node: true, Command: command, Env: map[string]string{"MS": "0"}},
		measured: front.Processes.Serving, loads: map[string]loadFunc{"http1": measureHTTP1}, warmUp: true,
	}
	if j.Name == wholeTime {
		c.measured = func(p front.Processes) []int {
			return slices.Compact(slices.Sorted(slices.Values(slices.Concat(p.Own, p.Back, p.Serving()))))
		}
	}
	if j.Mode == earlierBuild {
		if j.Before == "" {
			return fmt.Errorf("no earlier build: name one with BEFORE=: %w", errors.ErrUnsupported)
		}
		c.fronts[0], c.bins[0] = j.Contender, j.Before
	}
	return c.run(ctx, j.Dir, r)
}

func workerTimeTable(results []result) string {
	var rows [][]string
	for _, j := range workerTimeJobs() {
		if rs := of(results, j.Name, j.Mode, j.Contender); len(rs) > 0 && rs[0].Skipped == "" {
			measured := map[string]string{workerTime: "the worker", wholeTime: "front and worker"}[j.Name]
			rows = append(rows, []string{measured, j.Contender, j.Mode,
				figure(rs, "http1_us", "%.1f"), figure(rs, "http1_before_us", "%.1f"),
				figure(rs, "http1_more_percent", "%.1f") + " ± " + figure(rs, "http1_error", "%.1f")})
		}
	}
	return table("A request on a kept connection: CPU time with a Node.js worker, us, with both under load at once",
		[]string{"of", "behind", "compared with", "time", "the other's", "more, %"}, rows)
}
