package suite

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// maxResult keeps a row of e2e/FAULTS.md readable (bytes). Details belong into the test's log.
const maxResult = 200

const failedMark = "**failed**"

var matrix = struct {
	mu      sync.Mutex       // guards results and the page
	results map[int][]string // by row, while the row's test runs
}{results: make(map[int][]string)}

// Covers says which rows of e2e/FAULTS.md a top-level test measures. With -long -update their results are replaced when the test
// ends, so that a test that fails early leaves no result of a former run behind.
func Covers(t *testing.T, rows ...int) {
	matrix.mu.Lock()
	defer matrix.mu.Unlock()
	for _, row := range rows {
		matrix.results[row] = nil
	}
	t.Cleanup(func() {
		matrix.mu.Lock()
		defer matrix.mu.Unlock()
		failed := t.Failed()
		for _, row := range rows {
			result := joinResults(matrix.results[row], failed)
			if result == "" || !Updating() { // "" = skipped
				continue
			}
			if err := writeResult(lab.Path(t, "e2e/FAULTS.md"), row, result); err != nil {
				t.Error(err)
			}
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

// CheckTime holds a time to the promise of a row. It does so only with -long, which is meant for an idle machine.
func CheckTime(t *testing.T, what string, took, limit time.Duration) {
	t.Helper()
	if Full() && took > limit {
		t.Errorf("%s after %v, want at most %v", what, took, limit)
	}
}

// Updating reports whether this run writes the pages of results.
func Updating() bool { return *update && Full() }

// joinResults makes the cell of a row. A failure anywhere in a test marks all its rows, as they share one cluster.
func joinResults(parts []string, failed bool) string {
	if failed {
		parts = slices.Insert(slices.Clone(parts), 0, failedMark)
	}
	return strings.Join(parts, "; ")
}

// writeResult replaces the last cell of a row. The page itself is the list of faults and promises.
func writeResult(page string, row int, result string) error {
	raw, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	lines := strings.Split(string(raw), "\n")
	i := slices.IndexFunc(lines, func(line string) bool { return strings.HasPrefix(line, "| "+strconv.Itoa(row)+" | ") })
	if i < 0 {
		return fmt.Errorf("%s has no row %d: add the fault and the promise", page, row)
	}
	lines[i] = lines[i][:strings.LastIndex(lines[i], " | ")] + " | " + result + " |"
	return os.WriteFile(page, []byte(strings.Join(lines, "\n")), 0o644)
}
