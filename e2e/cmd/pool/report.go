package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
)

const (
	verdictPassed  = "passed"
	verdictFailed  = "failed"
	verdictSkipped = "skipped"
)

// report prints each result as it comes, and counts them.
type report struct {
	mu      sync.Mutex // guards all fields
	out     io.Writer
	results []result
	passed  int
	skipped int
	failed  []string
}

func (r *report) add(res result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	verdict := "ok  "
	switch {
	case res.endedAs("PASS"):
		r.passed++
		res.verdict = verdictPassed
	case res.endedAs("SKIP"):
		r.skipped++
		res.verdict = verdictSkipped
	default: // also a test that has ended without a verdict
		verdict, r.failed = "FAIL", append(r.failed, res.String())
		res.verdict = verdictFailed
		res.output = fmt.Appendf(res.output, "%v\n", cmp.Or(res.err, errors.New("the test did not run")))
	}
	fmt.Fprintf(r.out, "%s%s\t%s\t%.3fs\n", res.output, verdict, res.test, res.wall.Seconds())
	res.output = nil
	r.results = append(r.results, res)
}

// verdicts maps each test that has ended to its verdict.
func (r *report) verdicts() map[string]string {
	verdicts := make(map[string]string)
	for _, res := range r.results {
		verdicts[res.String()] = res.verdict
	}
	return verdicts
}

// summarize prints the counts. A run in which no test has passed is a failure too.
func (r *report) summarize() error {
	fmt.Fprintf(r.out, "%d passed, %d failed, %d skipped\n", r.passed, len(r.failed), r.skipped)
	switch {
	case len(r.failed) > 0:
		return errors.New("failed: " + strings.Join(r.failed, ", "))
	case r.passed == 0:
		return errors.New("no test ran")
	}
	return nil
}

// longestShown is how many tests writeLongest names.
const longestShown = 20

func (r *report) writeLongest() {
	slices.SortFunc(r.results, func(a, b result) int { return cmp.Compare(b.wall, a.wall) })

	fmt.Fprintln(r.out, "the longest tests:")
	for _, res := range r.results[:min(len(r.results), longestShown)] {
		fmt.Fprintf(r.out, "%5.1f s, CPU %5.1f s: %s\n", res.wall.Seconds(), res.cpu.Seconds(), res.test)
	}
}
