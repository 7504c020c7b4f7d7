package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// longestTest is how long any test may take. The longest ones run for an hour.
const longestTest = 90 * time.Minute

// rotation runs tests at their full size, one by one, until its time is used up.
type rotation struct {
	limit       time.Duration
	commit      string // what a result is recorded for
	resultsPage string // the page into which tests write their results
	promised    promised
	history     *history
	report      *report
}

// run begins with the promises that have never passed, and goes on with the tests whose last pass is oldest. Among equals, the order of the
// suites holds. A test is left out if it took longer the last time than what remains.
func (r rotation) run(ctx context.Context, tests []test) error {
	deadline := time.Now().Add(r.limit)
	limited, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	queue := slices.Clone(tests)
	slices.SortStableFunc(queue, func(a, b test) int {
		return cmp.Or(cmp.Compare(r.rankPromise(a), r.rankPromise(b)),
			r.history.find(a).passed.time.Compare(r.history.find(b).passed.time))
	})
	for _, t := range queue {
		if limited.Err() != nil {
			break
		}
		if r.history.find(t).took > time.Until(deadline) {
			continue
		}
		err := r.runTest(limited, t)
		if err != nil {
			return err
		}
	}
	writeSuiteResults(r.report.out, tests, r.report.verdicts())
	r.history.writeFailures(r.report.out)
	return errors.Join(context.Cause(ctx), r.report.summarize())
}

// rankPromise is lowest for the test of a promise that has passed nowhere, and next for one that has passed only at the size of CI.
func (r rotation) rankPromise(t test) int {
	hasPassed := r.history.find(t).passes > 0
	switch {
	case !hasPassed && slices.Contains(r.promised.fullSize, t.name):
		return 0
	case !hasPassed && slices.Contains(r.promised.eachChange, t.name):
		return 1
	}
	return 2
}

// runTest saves the history after each test, so that a run which is interrupted keeps its passes.
func (r rotation) runTest(ctx context.Context, t test) error {
	results, _ := os.ReadFile(r.resultsPage) // a clone may lack it, and then there is nothing to restore
	last := r.history.find(t)
	t.full = true
	res := t.run(ctx, findTimeout(last))
	timeIsUp := ctx.Err() != nil
	switch {
	case res.endedAs("SKIP"):
		r.report.add(res)
	case timeIsUp && !res.hasFailed() && !res.endedAs("PASS"):
		// It was cut short, so its time is only known to be longer than this.
		last.took = max(last.took, res.wall)
		if len(results) > 0 { // the test has marked its rows as failed until its end
			return errors.Join(os.WriteFile(r.resultsPage, results, 0o644), r.history.save(t, last))
		}
	default:
		last = last.with(res.endedAs("PASS"), res.wall, moment{time.Now(), r.commit})
		r.report.add(res)
	}
	return r.history.save(res.test, last)
}

// findTimeout makes a test that hangs fail, instead of using up the time of the others.
func findTimeout(last entry) time.Duration {
	if last.passes == 0 {
		return longestTest
	}
	return min(10*time.Minute+3*last.took, longestTest)
}

// writeSuiteResults prints a line for each suite. Folders of the same name in e2e/suites and e2e/long are one suite.
func writeSuiteResults(out io.Writer, tests []test, verdicts map[string]string) {
	const leftOut = "did not fit"
	var suites []string
	counts := make(map[string]map[string]int)
	for _, t := range tests {
		suite := filepath.Base(t.suite)
		if counts[suite] == nil {
			suites = append(suites, suite)
			counts[suite] = make(map[string]int)
		}
		counts[suite][cmp.Or(verdicts[t.String()], leftOut)]++
	}
	for _, suite := range suites {
		var parts []string
		for _, verdict := range []string{verdictPassed, verdictFailed, verdictSkipped, leftOut} {
			if counts[suite][verdict] > 0 {
				parts = append(parts, fmt.Sprintf("%d %s", counts[suite][verdict], verdict))
			}
		}
		fmt.Fprintf(out, "%-12s%s\n", suite, strings.Join(parts, ", "))
	}
}
