package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"sync"

	"meshnode/e2e/bench/front"
)

const (
	comparedStarts = 10 // of both fronts
	comparedRounds = 2  // after each start, for each load
)

// loadFunc sends one round of load and returns the CPU time per request of the measured processes, in microseconds.
type loadFunc func(ctx context.Context, url string, measured []int) (float64, error)

// comparison detects a difference of a few percent between two fronts (proxies under test). Both are under load at the same time, because
// the machine's speed varies by more than that from second to second. Results also vary between starts, so both fronts are started several
// times, in alternating order.
type comparison struct {
	fronts, bins [2]string // the second is compared with the first
	service      front.Service
	measured     func(front.Processes) []int
	loads        map[string]loadFunc
	warmUp       bool // run an extra, uncounted round first
}

func (c comparison) run(ctx context.Context, dir string, r *result) error {
	costs := [2]map[string][]float64{{}, {}}
	for start := range comparedStarts {
		if err := c.startBoth(ctx, dir, start, costs); err != nil {
			return err
		}
	}
	for load := range c.loads {
		before, now := costs[0][load], costs[1][load]
		r.Figures[load+"_before_us"], r.Figures[load+"_us"] = median(before), median(now)
		r.Figures[load+"_more_percent"], r.Figures[load+"_error"] = meanIncrease(before, now)
	}
	return nil
}

// meanIncrease returns by how many percent the second of each pair is larger, as a geometric mean with its standard error.
func meanIncrease(before, now []float64) (percent, standardError float64) {
	var sum, squares float64
	for i := range now {
		d := math.Log(now[i] / before[i])
		sum, squares = sum+d, squares+d*d
	}
	n := float64(len(now))
	return 100 * math.Expm1(sum/n), 100 * math.Sqrt((squares-sum*sum/n)/(n-1)/n)
}

// startBoth starts both fronts and appends the mean cost of each load to costs. The rounds of one start are correlated, so counting them
// separately would understate the error.
func (c comparison) startBoth(ctx context.Context, parent string, start int, costs [2]map[string][]float64) (err error) {
	var fronts [2]front.Front
	for order, k := range []int{start % 2, 1 - start%2} {
		dir := filepath.Join(parent, fmt.Sprint(start, "-", k))
		f, newErr := front.New(c.fronts[k], c.bins[k], dir)
		if err := errors.Join(newErr, os.Mkdir(dir, 0o755)); err != nil {
			return err
		}
		if mesh, ok := f.(*front.Mesh); ok {
			mesh.Subnet = 1 + order // other fronts have 127.0.0.1
		}
		fronts[k] = f
		defer func() { err = errors.Join(err, f.Close()) }()
		if err := f.Open(ctx, c.service); err != nil {
			return err
		}
	}
	// The measured processes get their own core, so that the cost does not depend on where the scheduler puts them.
	all, measured := []int{os.Getpid()}, []int{}
	for _, f := range fronts {
		p := f.Processes()
		all, measured = slices.Concat(all, p.Own, p.Back, p.Serving()), append(measured, c.measured(p)...)
	}
	defer func() { err = errors.Join(err, pinToCores(ctx, fmt.Sprint("0-", runtime.NumCPU()-1), os.Getpid())) }()
	if err := errors.Join(pinToCores(ctx, "1", all...), pinToCores(ctx, "0", measured...)); err != nil {
		return err
	}
	settled()
	for name, load := range c.loads {
		mean, err := c.runRounds(ctx, fronts, load)
		if err != nil {
			return err
		}
		costs[0][name], costs[1][name] = append(costs[0][name], mean[0]), append(costs[1][name], mean[1])
	}
	return nil
}

func (c comparison) runRounds(ctx context.Context, fronts [2]front.Front, load loadFunc) (mean [2]float64, err error) {
	first := 0
	if c.warmUp {
		first = -1
	}
	for i := first; i < comparedRounds; i++ {
		var both sync.WaitGroup
		var cost [2]float64
		var errs [2]error
		for k, f := range fronts {
			measured := c.measured(f.Processes())
			both.Go(func() { cost[k], errs[k] = load(ctx, "http://"+f.Doors()[0]+"/", measured) })
		}
		if both.Wait(); errors.Join(errs[:]...) != nil {
			return mean, errors.Join(errs[:]...)
		}
		if i >= 0 {
			mean[0], mean[1] = mean[0]+cost[0]/comparedRounds, mean[1]+cost[1]/comparedRounds
		}
	}
	return mean, nil
}

func pinToCores(ctx context.Context, cores string, pids ...int) error {
	for _, pid := range pids {
		if out, err := exec.CommandContext(ctx, "taskset", "-acp", cores, strconv.Itoa(pid)).CombinedOutput(); err != nil {
			return fmt.Errorf("taskset: %w: %s", err, out)
		}
	}
	return nil
}
