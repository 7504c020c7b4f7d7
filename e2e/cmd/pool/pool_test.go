package main

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// newTest returns a test whose binary is a shell script.
func newTest(t *testing.T, name, script string) test {
	t.Helper()
	dir := t.TempDir()
	binary := filepath.Join(dir, "suite.test")
	fixture.WriteExecutable(t, binary, []byte("#!/bin/sh\n"+script+"\n"), 0o755)
	return test{suite: dir, name: name, binary: binary, isolate: lab.Path(t, ".ci/isolate")}
}

func TestOnlyAVerdictWithExitCodeZeroPasses(t *testing.T) {
	const pass = `echo "--- PASS: TestA (0.00s)"`
	for script, passes := range map[string]bool{
		pass:                                     true,
		pass + "; exit 1":                        false, // a failure in TestMain
		"exit 0":                                 false,
		`echo "--- PASS: TestAB (0.00s)"`:        false,
		`echo "--- SKIP: TestA (0.00s)"`:         false, // nothing ran
		`echo "--- FAIL: TestA (0.00s)"; exit 1`: false,
	} {
		r := &report{out: io.Discard}
		r.add(newTest(t, "TestA", script).run(t.Context(), time.Minute))
		if err := r.summarize(); (err == nil) != passes {
			t.Errorf("%s: %v", script, err)
		}
	}
}

func TestEachTestRunsOnceAndTheLongestOfThePoolFirst(t *testing.T) {
	dir := t.TempDir()
	notes, o := filepath.Join(dir, "notes"), options{size: 1, timeout: time.Minute}
	body := func(name string) string {
		return "echo " + name + " >>" + notes + "; echo '--- PASS: " + name + " (0.00s)'"
	}
	beside := func(name string) string {
		return `if [ -n "$` + lab.AloneVariable + `" ]; then echo "` + lab.LeftForPool +
			`"; echo "--- SKIP: ` + name + ` (0.00s)"; exit; fi; ` +
			body(name)
	}
	tests := []test{newTest(t, "Short", beside("Short")), newTest(t, "Long", beside("Long")), newTest(t, "Timed", body("Timed"))}
	previous := &history{entries: map[string]entry{tests[0].String(): {took: time.Second}, tests[1].String(): {took: time.Minute}}}
	r := &report{out: io.Discard}
	runPool(t.Context(), runAlone(t.Context(), tests, o, r), previous, o, r)
	ran, err := os.ReadFile(notes)
	if err != nil ||
		!slices.Equal(strings.Fields(string(ran)), []string{"Timed", "Long", "Short"}) ||
		r.passed != 3 ||
		r.skipped != 0 {
		t.Errorf("ran %q, %d passed, %d skipped, %v", ran, r.passed, r.skipped, err)
	}
}

func TestPromisedTestThatDoesNotRunFails(t *testing.T) {
	r := &report{out: io.Discard}
	r.add(newTest(t, "TestPassed", printVerdict("PASS", "TestPassed")).run(t.Context(), time.Minute))
	r.add(newTest(t, "TestSkipped", printVerdict("SKIP", "TestSkipped")).run(t.Context(), time.Minute))
	err := checkAllPassed([]string{"TestGone", "TestPassed", "TestSkipped"}, r.results)
	if err == nil || !strings.HasSuffix(err.Error(), ": TestGone, TestSkipped") {
		t.Errorf("got %v", err)
	}
	err = checkAllPassed([]string{"TestPassed"}, r.results)
	if err != nil {
		t.Error(err)
	}
}

func TestTestsSeeNoSettingOfTheHost(t *testing.T) {
	t.Setenv("TZ", "Asia/Tokyo")
	t.Setenv("MESHNODE_ADDR", "cluster.test")
	t.Setenv("https_proxy", "proxy.test")
	res := newTest(t, "TestA", `echo "$TZ,$MESHNODE_ADDR,$https_proxy,$(umask)"`).run(t.Context(), time.Minute)
	if got := strings.TrimSpace(string(res.output)); got != "UTC,,,0022" {
		t.Errorf("the test saw %q, %v", got, res.err)
	}
}
