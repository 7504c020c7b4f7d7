package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/support/fixture"
)

// rotationFixture is a rotation whose tests note their names and flags when they run.
type rotationFixture struct {
	t        *testing.T
	dir      string
	tests    []test
	promised promised
	recorded *history
}

func newRotationFixture(t *testing.T) *rotationFixture {
	t.Helper()
	dir := t.TempDir()
	recorded, err := readHistory(filepath.Join(dir, "passes"))
	if err != nil {
		t.Fatal(err)
	}
	return &rotationFixture{t: t, dir: dir, recorded: recorded}
}

func (r *rotationFixture) add(name, script string, last entry) test {
	r.t.Helper()
	added := newTest(r.t, name, `case "$*" in *-long*) echo `+name+" >>"+r.dir+"/ran;; esac; "+script)
	r.tests = append(r.tests, added)
	err := r.recorded.save(added, last)
	if err != nil {
		r.t.Fatal(err)
	}
	return added
}

// run starts from the history's file, as a new process does, and reads that file again at the end.
func (r *rotationFixture) run(limit time.Duration) (ran []string, output string, failure error) {
	r.t.Helper()
	r.reread()
	var out strings.Builder
	run := rotation{limit: limit, commit: "abc", resultsPage: r.dir + "/results", promised: r.promised, history: r.recorded,
		report: &report{out: &out}}
	failure = run.run(r.t.Context(), r.tests)
	r.reread()
	names, err := os.ReadFile(r.dir + "/ran")
	if err != nil {
		r.t.Fatal(err)
	}
	return strings.Fields(string(names)), out.String(), failure
}

func (r *rotationFixture) reread() {
	r.t.Helper()
	var err error
	r.recorded, err = readHistory(r.recorded.path)
	if err != nil {
		r.t.Fatal(err)
	}
}

func printVerdict(verdict, name string) string {
	return "echo '--- " + verdict + ": " + name + " (0.00s)'"
}

func TestRotationBeginsWithTheOldestPass(t *testing.T) {
	r := newRotationFixture(t)
	old := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	r.add("Recent", printVerdict("PASS", "Recent"), entry{passes: 1, passed: moment{old.AddDate(0, 1, 0), "b"}})
	failing := r.add("Failing", printVerdict("FAIL", "Failing")+"; exit 1", entry{passes: 1, passed: moment{old, "a"}})
	r.add("TooLong", printVerdict("PASS", "TooLong"), entry{took: 2 * time.Hour})
	skipped := r.add("Skipped", printVerdict("SKIP", "Skipped"), entry{})
	fresh := r.add("New", printVerdict("PASS", "New"), entry{})
	ran, output, err := r.run(time.Hour)
	if !slices.Equal(ran, []string{"Skipped", "New", "Failing", "Recent"}) || err == nil || !strings.Contains(output, "1 did not fit") {
		t.Errorf("ran %v, %v:\n%s", ran, err, output)
	}
	if got := r.recorded.find(fresh); got.passes != 1 || got.passed.commit != "abc" {
		t.Errorf("a pass is recorded as %v", got)
	}
	if got := r.recorded.find(failing); !got.passed.time.Equal(old) || got.failures != 1 || got.failed.commit != "abc" {
		t.Errorf("a failure is recorded as %v", got)
	}
	if got := r.recorded.find(skipped); got != (entry{}) {
		t.Errorf("a skip is recorded as %v", got)
	}
}

func TestRotationBeginsWithPromisesThatHaveNeverPassed(t *testing.T) {
	r := newRotationFixture(t)
	r.promised = promised{eachChange: []string{"Short"}, fullSize: []string{"Shown", "Unshown"}}
	r.add("Shown", printVerdict("PASS", "Shown"), entry{passes: 1, passed: moment{time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), "a"}})
	for _, name := range []string{"Other", "Short", "Unshown"} {
		r.add(name, printVerdict("PASS", name), entry{})
	}
	ran, output, err := r.run(time.Hour)
	if !slices.Equal(ran, []string{"Unshown", "Short", "Other", "Shown"}) || err != nil {
		t.Errorf("ran %v, %v:\n%s", ran, err, output)
	}
}

func TestRotationEndsWhenItsTimeIsUp(t *testing.T) {
	r := newRotationFixture(t)
	page := fixture.WriteFile(t, r.dir+"/results", "0 lost")
	endless := r.add("Endless", "echo failed >"+page+"; exec sleep 1000", entry{})
	r.add("Next", printVerdict("PASS", "Next"), entry{})
	ran, output, _ := r.run(2 * time.Second)
	last := r.recorded.find(endless)
	if !slices.Equal(ran, []string{"Endless"}) ||
		strings.Contains(output, "FAIL") ||
		last.passes+last.failures > 0 ||
		last.took < time.Second {
		t.Errorf("ran %v, recorded %v:\n%s", ran, last, output)
	}
	results, err := os.ReadFile(page)
	if string(results) != "0 lost" {
		t.Errorf("the page of results has %q, %v", results, err)
	}
}

func TestDamagedHistoryNamesItsLine(t *testing.T) {
	path := filepath.Join(t.TempDir(), "passes")
	err := os.WriteFile(path, []byte(historyHeader+"<<<<<<< HEAD\n"), 0o644)
	if err != nil {
		t.Fatal(err)
	}
	_, err = readHistory(path)
	if err == nil || !strings.Contains(err.Error(), path+":2: ") {
		t.Errorf("got %v", err)
	}
}
