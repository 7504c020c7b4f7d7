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
	pattern  string
	size     int
	timeout  time.Duration
	rotate   time.Duration
	promises bool
	record   bool
	isFull   bool
}

// historyPath returns the file with the results at the size of this run.
func (o options) historyPath() string {
	if o.isFull || o.rotate > 0 {
		return "e2e/long/results.txt"
	}
	return "e2e/results.txt"
}

func main() {
	var o options
	flag.StringVar(&o.pattern, "run", ".", "run the tests whose name matches")
	flag.IntVar(&o.size, "size", 0, "tests at a time in the pool (default: two for each core, or one on a busy machine)")
	flag.DurationVar(&o.timeout, "timeout", 10*time.Minute, "limit for each test")
	flag.DurationVar(&o.rotate, "rotate", 0, "run the tests at full size for this long, those with the oldest pass first")
	flag.BoolVar(&o.promises, "promises", false, "run the tests that "+promises.Page+" names for every change; each must pass")
	flag.BoolVar(&o.record, "record", false, "run nothing, and record the results in the named logs of go test -v or of this command")
	flag.BoolVar(&o.isFull, "long", false, "with -record: the tests ran at their full size")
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
	if o.record {
		return recordLogs(ctx, o, suites)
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
	previous, err := readHistory(o.historyPath())
	if err != nil {
		return err
	}
	if o.rotate > 0 {
		return rotate(ctx, tests, named, previous, o)
	}
	built := time.Now()
	r := &report{out: os.Stdout}
	pooled := runAlone(ctx, tests, o, r)
	aloneEnded := time.Now()
	runPool(ctx, pooled, previous, o, r)
	fmt.Printf("built in %.0f s; %d tests alone in %.0f s; %d tests, %d at a time, in %.0f s\n", built.Sub(begun).Seconds(),
		len(tests)-len(pooled), aloneEnded.Sub(built).Seconds(), len(pooled), o.size, time.Since(aloneEnded).Seconds())
	r.writeLongest()
	return errors.Join(context.Cause(ctx), r.summarize(), checkAllPassed(mustPass, r.results))
}

func rotate(ctx context.Context, tests []test, named promised, results *history, o options) error {
	tests, err := selectLarger(tests)
	if err != nil {
		return err
	}
	if len(tests) == 0 {
		return fmt.Errorf("the tests that match %q only repeat CI; make test-suites runs them", o.pattern)
	}
	commit, err := findCommit(ctx)
	if err != nil {
		return err
	}
	r := rotation{limit: o.rotate, commit: commit, resultsPage: "e2e/FAULTS.md", promised: named, history: results,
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
			release(fixture.LastRelease()), release(fixture.IsolationRelease),
			release(fixture.DatabasesRelease), release(fixture.ProjectsRelease),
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
func runPool(ctx context.Context, tests []test, previous *history, o options, r *report) {
	slices.SortStableFunc(tests, func(a, b test) int { return cmp.Compare(previous.find(b).took, previous.find(a).took) })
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
