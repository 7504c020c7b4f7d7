package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// rotation runs tests at their full size, one by one, until its time is used up.
type rotation struct {
	limit   time.Duration
	commit  string // what a pass is recorded for
	history *history
	report  *report
}

// run begins with the tests whose last pass is oldest. Among those that have never passed, the order of the suites holds. A test is left
// out if it took longer the last time than what remains.
func (r rotation) run(ctx context.Context, tests []test) error {
	deadline := time.Now().Add(r.limit)
	limited, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	queue := slices.Clone(tests)
	slices.SortStableFunc(queue, func(a, b test) int { return r.history.find(a).passed.Compare(r.history.find(b).passed) })
	for _, t := range queue {
		if limited.Err() != nil {
			break
		}
		if r.history.find(t).took > time.Until(deadline) {
			continue
		}
		t.full = true
		err := r.record(t.run(limited, 0), limited.Err() != nil)
		if err != nil {
			return err
		}
	}
	writeSuiteResults(r.report.out, tests, r.report.verdicts())
	return errors.Join(context.Cause(ctx), r.report.summarize())
}

// record saves the history after each test, so that a run which is interrupted keeps its passes.
func (r rotation) record(res result, timeIsUp bool) error {
	last := r.history.find(res.test)
	switch {
	case res.endedAs("PASS"):
		last = entry{passed: time.Now(), commit: r.commit, took: res.wall}
		r.report.add(res)
	case timeIsUp && !res.hasFailed():
		// It was cut short, so its time is only known to be longer than this.
		last.took = max(last.took, res.wall)
	default:
		r.report.add(res)
	}
	return r.history.save(res.test, last)
}

// writeSuiteResults prints a line for each suite. The folders e2e/NAME and e2e/long/NAME are one suite.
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
