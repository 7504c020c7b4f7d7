package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"meshnode/e2e/bench/contender"
	"meshnode/e2e/bench/front"
	"meshnode/e2e/bench/load"
)

// Kinds of jobs that send more requests than can be served.
const (
	kindOverload = "overload"
	kindCrowded  = "workers overloaded"
)

const (
	overloadName     = "three times as many as can be served"
	fourServers      = "four servers"
	twoWorkers       = "two Node.js workers"
	overloadTime     = time.Minute
	overloadBaseline = 20 * time.Second // length of the run that measures the best rate
	overloadFactor   = 3
	overloadTimeout  = 15 * time.Second // client timeout

	overloadSlots   = 4 // concurrent requests per server
	overloadMean    = 40 * time.Millisecond
	overloadCPUTime = 5 * time.Millisecond // per request in a worker
	recoveryRate    = 100                  // requests per second after the overload
)

// runOverload opens more new connections than four servers can serve.
func runOverload(ctx context.Context, j job, f front.Front, r *result) error {
	cmd, err := j.server(sleepKind)
	if err != nil {
		return err
	}
	s := front.Service{Servers: 4, Command: cmd, Nodes: 4, Slots: overloadSlots, Env: map[string]string{"SLOTS": strconv.Itoa(overloadSlots), "SLOW": "none"}}
	if err := f.Open(ctx, s); err != nil {
		return err
	}
	settled()
	return r.flood(f.Doors()[0], overloadMean, 4*overloadSlots)
}

// runCrowded opens more new connections than two Node.js workers can serve.
func runCrowded(ctx context.Context, c contender.Contender, j job, r *result) error {
	a, err := j.app(2, map[string]string{"BUSY": "1"})
	if err != nil {
		return err
	}
	if err := start(ctx, c, a); err != nil {
		return err
	}
	settled()
	return r.flood(appAddr, overloadCPUTime, 2)
}

// flood sends overloadFactor times the nominal capacity and measures recovery two seconds later. It first measures the best real rate at
// nominal load, because the servers share the CPU cores with the load generator and the front.
func (r *result) flood(addr string, perRequest time.Duration, concurrency int) error {
	capacity := float64(concurrency) / perRequest.Seconds()
	o := load.Options{Addr: addr, Rate: int(capacity), Seed: 1, Duration: overloadBaseline, Timeout: overloadTimeout, Late: time.Second,
		Work: load.Work{Mean: perRequest}}
	best, err := load.Run(o)
	if err != nil {
		return err
	}
	if best.Steady == 0 {
		return errors.New("nothing was answered before the overload")
	}
	o.Rate, o.Duration = int(overloadFactor*capacity), overloadTime
	if err := r.run(o); err != nil {
		return err
	}
	r.Figures["best_per_s"] = best.Steady
	r.Figures["least_share"], r.Figures["mean_share"] = r.Load.Least/best.Steady, r.Load.Steady/best.Steady
	r.Figures["longest_refusal_s"] = r.Load.Refusal
	time.Sleep(2 * time.Second) // the time allowed for recovery
	o.Rate, o.Duration = recoveryRate, 5*time.Second
	after, err := load.Run(o)
	r.Figures["after_failed"], r.Figures["after_p99_ms"] = float64(after.Failed), after.P99
	return err
}

func overloadTable(results []result) string {
	var rows [][]string
	for _, x := range []struct{ kind, behind string }{{kindOverload, fourServers}, {kindCrowded, twoWorkers}} {
		rows = append(rows, rowsOf(results, x.kind, x.behind, 9, func(_, name string, rs []result) []string {
			return []string{policyOf(name), x.behind, figure(rs, "best_per_s", "%.0f"), spread(rs, "least_share", "%.2f"),
				spread(rs, "mean_share", "%.2f"), each(quantiles)(rs), figure(rs, "longest_refusal_s", "%.1f"),
				figure(rs, "after_failed", "%.0f"), figure(rs, "after_p99_ms", "%.0f")}
		})...)
	}
	text := table("Three times as many new connections as can be served", []string{"who", "behind it", "best rate, answers/s", "worst 5 s, of that", "on average", "p50/p99/most, ms",
		"longest wait for a refusal, s", "failed 2 s later", "p99 then, ms"}, rows)
	if text == "" {
		return ""
	}
	return text + fmt.Sprintf("\nFor %.0f s; clients wait %.0f s. Requests take an exponential time: the servers sleep %s, sixteen at a time; the workers compute for %s. The best rate is that at a third of the load.\n",
		overloadTime.Seconds(), overloadTimeout.Seconds(), overloadMean, overloadCPUTime)
}
