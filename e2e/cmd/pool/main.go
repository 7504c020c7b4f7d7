package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/binaries"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/promises"
)

type options struct {
	pattern   string
	size      int
	timeout   time.Duration
	timesFile string
	rotate    time.Duration
	history   string
	promises  bool
	record    string
}

func main() {
	var o options
	flag.StringVar(&o.pattern, "run", ".", "run the tests whose name matches")
	flag.IntVar(&o.size, "size", 0, "tests at a time in the pool (default: two for each core, or one on a busy machine)")
	flag.DurationVar(&o.timeout, "timeout", 10*time.Minute, "limit for each test")
	flag.StringVar(&o.timesFile, "times", "bin/times.txt", "file with the time of each test; the former run's times set the order")
	flag.DurationVar(&o.rotate, "rotate", 0, "run the tests at full size for this long, those with the oldest pass first")
	flag.StringVar(&o.history, "history", "e2e/long/passes.txt", "file with the last pass of each test, for -rotate and -record")
	flag.BoolVar(&o.promises, "promises", false, "run the tests that "+promises.Page+" names for every change; each must pass")
	flag.StringVar(&o.record, "record", "", "run nothing, and record the passes in this output of go test -v -long")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o, flag.Args())
	stop()
	binaries.Cleanup()
	if err != nil {
		fmt.Fprintln(os.Stderr, "pool:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options, suites []string) error {
	if o.record != "" {
		return recordLog(ctx, o)
	}
	if len(suites) == 0 {
		return errors.New("name the folders of the suites, such as ./e2e/suites/traffic/sites")
	}
	named, err := readPromised(promises.Page)
	if err != nil {
		return err
	}
	var mustPass []string
	if o.promises {
		mustPass = named.eachChange
		o.pattern = "^(" + strings.Join(mustPass, "|") + ")$"
		suites, err = selectFolders(suites, mustPass)
		if err != nil {
			return err
		}
	}
	if o.size <= 0 {
		o.size = min(2*runtime.GOMAXPROCS(0), 16)
		if lab.Crowded() {
			o.size /= 2
		}
	}
	begun := time.Now()
	dir, err := buildAll(ctx, suites)
	if err != nil {
		return err
	}
	tests, err := listTests(ctx, dir, suites, o.pattern)
	if err != nil {
		return err
	}
	if len(tests) == 0 {
		return fmt.Errorf("no test of the suites matches %q", o.pattern)
	}
	if o.rotate > 0 {
		return rotate(ctx, tests, named, o)
	}
	built := time.Now()
	r := &report{out: os.Stdout}
	pooled := runAlone(ctx, tests, o, r)
	aloneEnded := time.Now()
	runPool(ctx, pooled, o, r)
	fmt.Printf("built in %.0f s; %d tests alone in %.0f s; %d tests, %d at a time, in %.0f s\n", built.Sub(begun).Seconds(),
		len(tests)-len(pooled), aloneEnded.Sub(built).Seconds(), len(pooled), o.size, time.Since(aloneEnded).Seconds())
	return errors.Join(context.Cause(ctx), r.writeTimes(o.timesFile), r.summarize(), checkAllPassed(mustPass, r.results))
}

func rotate(ctx context.Context, tests []test, named promised, o options) error {
	tests, err := selectLarger(tests)
	if err != nil {
		return err
	}
	if len(tests) == 0 {
		return fmt.Errorf("the tests that match %q only repeat CI; make test-suites runs them", o.pattern)
	}
	passes, err := readHistory(o.history)
	if err != nil {
		return err
	}
	commit, err := findCommit(ctx)
	if err != nil {
		return err
	}
	r := rotation{limit: o.rotate, commit: commit, resultsPage: "e2e/FAULTS.md", promised: named, history: passes,
		report: &report{out: os.Stdout}}
	// A test that is cut short leaves its servers running.
	defer lab.RemoveLeftovers()
	return r.run(ctx, tests)
}

// buildAll builds the suites and their programs in advance, because tests cannot fetch modules from their namespaces. It returns the
// folder.
func buildAll(ctx context.Context, suites []string) (string, error) {
	dir, err := binaries.Folder()
	if err != nil {
		return "", err
	}
	var builds errgroup.Group
	builds.Go(func() error { return buildSuites(ctx, dir, suites) })
	builds.Go(func() error {
		release := func(commit string) func(string) (string, error) {
			return func(root string) (string, error) { return binaries.BuildRelease(root, commit) }
		}
		for _, build := range []func(string) (string, error){
			binaries.BuildNode, binaries.BuildClient, binaries.BuildProgram,
			release(fixture.LastRelease()), release(fixture.DatabasesRelease), release(fixture.ProjectsRelease),
		} {
			if _, err := build("."); err != nil && !errors.Is(err, binaries.ErrNoHistory) {
				return err
			}
		}
		return nil
	})
	return dir, builds.Wait()
}

func buildSuites(ctx context.Context, dir string, suites []string) error {
	byFolder := make(map[string][]string)
	for _, suite := range suites {
		folder := filepath.Dir(locateBinary(dir, suite))
		byFolder[folder] = append(byFolder[folder], suite)
	}
	for folder, group := range byFolder {
		c := exec.CommandContext(ctx, "go", slices.Concat([]string{"test", "-c", "-trimpath", "-vet=off", "-o", folder + "/"}, group)...)
		c.Env, c.Stdout, c.Stderr = append(os.Environ(), "CGO_ENABLED=0"), os.Stdout, os.Stderr
		err := c.Run()
		if err != nil {
			return err
		}
	}
	return nil
}

// runAlone starts the tests one by one. A test that calls lab.Beside skips at once, and is returned for the pool.
func runAlone(ctx context.Context, tests []test, o options, r *report) (pooled []test) {
	for _, t := range tests {
		if ctx.Err() != nil {
			return nil
		}
		if t.isPackage {
			pooled = append(pooled, t)
			continue
		}
		if res := t.run(ctx, o.timeout, lab.AloneVariable+"=1"); res.wantsPool() {
			pooled = append(pooled, t)
		} else {
			r.add(res)
		}
	}
	return pooled
}

// runPool begins with the longest tests, so that none runs alone at the end.
func runPool(ctx context.Context, tests []test, o options, r *report) {
	previous := readTimes(o.timesFile)
	slices.SortStableFunc(tests, func(a, b test) int { return cmp.Compare(previous[b.String()], previous[a.String()]) })
	var pool errgroup.Group
	pool.SetLimit(o.size)
	for _, t := range tests {
		pool.Go(func() error {
			if ctx.Err() == nil {
				r.add(t.run(ctx, o.timeout))
			}
			return nil
		})
	}
	_ = pool.Wait() // failures are in the report
}
