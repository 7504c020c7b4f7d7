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
	"strings"
	"sync"
	"time"

	"meshnode/e2e/bench/contender"
	"meshnode/e2e/bench/front"
)

const (
	builds      = "two builds"
	buildStarts = 10 // of both clusters
	buildTurns  = 2  // after each start, for each protocol
)

// runBuilds compares the CPU time for a request with that of an earlier build. Both clusters are under load at the same
// time, because the machine's speed changes by more from second to second than the few percent that matter here.
// Two starts of one build differ too, so the clusters start several times, and swap their order and their addresses.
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
		r.Figures[protocol+"_before_us"], r.Figures[protocol+"_us"] = median(before), median(now)
		r.Figures[protocol+"_more_percent"], r.Figures[protocol+"_error"] = meanIncrease(before, now)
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

// takeTurns starts a cluster of each build, and appends the mean cost of its turns to each figure. The turns of one start share
// its luck, so the error would look too small if each counted alone.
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
	// The nodes get a core of their own. Otherwise a turn costs more or less by where the scheduler happens to put them.
	others, nodes := []int{os.Getpid()}, []int{}
	for _, f := range fronts {
		p := f.Processes()
		others, nodes = append(others, p.Serving()...), slices.Concat(nodes, p.Own, p.Back)
	}
	defer func() { err = errors.Join(err, pin(ctx, fmt.Sprint("0-", runtime.NumCPU()-1), os.Getpid())) }()
	if err := errors.Join(pin(ctx, "1", others...), pin(ctx, "0", nodes...)); err != nil {
		return err
	}
	settled()
	for protocol, turn := range map[string]func(context.Context, string, []int) (float64, error){"http1": turnOfHTTP1, "http2": turnOfHTTP2} {
		var mean [2]float64
		for range buildTurns {
			var both sync.WaitGroup
			var cost [2]float64
			var errs [2]error
			for k, f := range fronts {
				p := f.Processes()
				both.Go(func() { cost[k], errs[k] = turn(ctx, "http://"+f.Doors()[0]+"/", append(p.Own, p.Back...)) })
			}
			if both.Wait(); errors.Join(errs[:]...) != nil {
				return errors.Join(errs[:]...)
			}
			mean[0], mean[1] = mean[0]+cost[0]/buildTurns, mean[1]+cost[1]/buildTurns
		}
		for k, figure := range figures {
			costs[protocol+figure] = append(costs[protocol+figure], mean[k])
		}
	}
	return nil
}

// pin lets processes run only on some cores.
func pin(ctx context.Context, cores string, pids ...int) error {
	for _, pid := range pids {
		if out, err := exec.CommandContext(ctx, "taskset", "-acp", cores, strconv.Itoa(pid)).CombinedOutput(); err != nil {
			return fmt.Errorf("taskset: %w: %s", err, out)
		}
	}
	return nil
}

func turnOfHTTP1(ctx context.Context, url string, nodes []int) (float64, error) {
	turn := result{Figures: make(map[string]float64)}
	err := saturation{url: url, conns: forwardConns, time: 2 * time.Second, parties: []party{{"nodes", nodes}}}.run(ctx, &turn, "")
	if failed := turn.Figures["failed"]; err == nil && failed > 0 {
		err = fmt.Errorf("%.0f requests failed", failed)
	}
	return turn.Figures["nodes_us"], err
}

func turnOfHTTP2(ctx context.Context, url string, nodes []int) (float64, error) {
	const requests = 30000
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
				row = append(row, figure(rs, p+"_before_us", "%.1f"), figure(rs, p+"_us", "%.1f"),
					figure(rs, p+"_more_percent", "%.1f")+" ± "+figure(rs, p+"_error", "%.1f"))
			}
			return row
		}))
}
