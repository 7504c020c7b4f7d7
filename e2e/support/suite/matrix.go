package suite

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// maxResult limits a result's length in bytes, to keep e2e/FAULTS.md readable. Details belong in the test's log.
const maxResult = 200

const failedMark = "**failed**"

var matrix = struct {
	mu      sync.Mutex       // guards results and the page
	results map[int][]string // by row, while the row's test runs
}{results: make(map[int][]string)}

// Covers declares which rows of e2e/FAULTS.md a top-level test measures. With -long -update they are marked as failed until the test ends,
// so that neither a panic nor Ctrl-C leaves a previous run's result behind.
func Covers(t *testing.T, rows ...int) {
	page := lab.Path(t, "e2e/FAULTS.md")
	matrix.mu.Lock()
	defer matrix.mu.Unlock()
	previous := make(map[int]string)
	write := func(row int, result string) (old string) {
		if !Updating() {
			return ""
		}
		old, err := swapResult(page, row, result)
		if err != nil {
			t.Error(err)
		}
		return old
	}
	for _, row := range rows {
		matrix.results[row] = nil
		previous[row] = write(row, failedMark)
	}
	t.Cleanup(func() {
		matrix.mu.Lock()
		defer matrix.mu.Unlock()
		// The testing package runs cleanups before it marks a test that panics as failed.
		failed := t.Failed() || bytes.Contains(debug.Stack(), []byte("\npanic("))
		for _, row := range rows {
			result := joinResults(matrix.results[row], failed)
			if t.Skipped() && !failed {
				result = previous[row]
			}
			write(row, cmp.Or(result, "not measured: its part of the test was skipped"))
		}
	})
}

// Measured adds to the result of a row of e2e/FAULTS.md, and logs it.
func Measured(t *testing.T, row int, format string, args ...any) {
	t.Helper()
	text := fmt.Sprintf(format, args...)
	t.Logf("fault %d: %s", row, text)
	matrix.mu.Lock()
	defer matrix.mu.Unlock()
	if _, ok := matrix.results[row]; !ok {
		t.Errorf("no test covers row %d: call suite.Covers first", row)
	}
	matrix.results[row] = append(matrix.results[row], text)
	if whole := joinResults(matrix.results[row], false); len(whole) > maxResult || strings.ContainsAny(whole, "[|\n") {
		t.Errorf("row %d needs plain text of at most %d bytes: %s", row, maxResult, whole)
	}
}

// CheckTime fails the test if took exceeds limit. It checks only with -long, which is meant for an idle machine.
func CheckTime(t *testing.T, what string, took, limit time.Duration) {
	t.Helper()
	if Full() && took > limit {
		t.Errorf("%s after %v, want at most %v", what, took, limit)
	}
}

// AloneIfTimed is for a test that needs the machine for itself only because of CheckTime.
func AloneIfTimed(t *testing.T) {
	t.Helper()
	if Full() {
		lab.Alone(t)
	} else {
		lab.Beside(t)
	}
}

// Updating reports whether this run writes the result pages. A run of selected subtests does not, because its results are partial.
func Updating() bool {
	return *update && Full() && !strings.Contains(testFlag("run")+testFlag("skip"), "/")
}

// joinResults makes the cell of a row. A failure anywhere in a test marks all its rows, as they share one cluster.
func joinResults(parts []string, failed bool) string {
	if failed {
		parts = slices.Insert(slices.Clone(parts), 0, failedMark)
	}
	return strings.Join(parts, "; ")
}

// swapResult replaces the last cell of a row, and returns what it held. The page itself is the list of faults and promises.
func swapResult(page string, row int, result string) (old string, err error) {
	raw, err := os.ReadFile(page)
	if err != nil {
		return "", err
	}
	lines := strings.Split(string(raw), "\n")
	i := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, "| "+strconv.Itoa(row)+" | ") })
	if i < 0 {
		return "", fmt.Errorf("%s has no row %d: add the fault and the promise", page, row)
	}
	cell := strings.LastIndex(lines[i], " | ") + len(" | ")
	old, lines[i] = strings.TrimSuffix(lines[i][cell:], " |"), lines[i][:cell]+result+" |"
	return old, os.WriteFile(page, []byte(strings.Join(lines, "\n")), 0o644)
}
