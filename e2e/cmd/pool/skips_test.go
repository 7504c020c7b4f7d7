package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// checkSkips runs .ci/check-skips on a list and logs, and returns its output and whether it has passed.
func checkSkips(t *testing.T, list string, logs ...string) (string, bool) {
	t.Helper()
	args := []string{"-c", readFile(t, ".ci/check-skips"), "check-skips"}
	for _, text := range append([]string{"# a comment\n\n" + list}, logs...) {
		path := filepath.Join(t.TempDir(), "file")
		fixture.WriteFile(t, path, text)
		args = append(args, path)
	}
	out, err := exec.CommandContext(t.Context(), "sh", args...).CombinedOutput()
	return string(out), err == nil
}

// readFile reads a file of the clone in the test's own process, so that Go's cache of results notices a change of it.
func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(lab.Path(t, path))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestUnlistedSkipFailsCI(t *testing.T) {
	const (
		skip    = "=== RUN   TestA\n    a_test.go:7: needs a program\n--- SKIP: TestA (0.00s)\nPASS\n"
		pass    = "=== RUN   TestA\n--- PASS: TestA (0.00s)\nPASS\n"
		subtest = "=== RUN   TestA\n=== RUN   TestA/b/c\n    a_test.go:9: needs root\n" +
			"--- PASS: TestA (0.00s)\n    --- SKIP: TestA/b/c (0.00s)\n"
		inMesh  = "ok  \tmeshnode/mesh\t0.1s\n"
		inStore = "ok  \tmeshnode/store\t0.1s\n"
		inPool  = "ok  \te2e/sites:TestA\t0.100s\n"
	)
	for _, c := range []struct {
		name, list string
		logs       []string
		failure    string
	}{
		{"unlisted", "", []string{skip + inMesh}, "\nmesh TestA needs a program\n"},
		{"listed", "mesh TestA a reason", []string{skip + inMesh}, ""},
		{"listed for another folder", "store TestA a reason", []string{skip + inMesh}, "\nmesh TestA "},
		{"listed and run", "mesh TestA a reason", []string{pass + inMesh}, ""},
		{"no reason", "mesh TestA", []string{pass + inMesh}, ":3: an entry needs a folder, a test and a reason"},
		{"run in another stage", "", []string{skip + inMesh, pass + inMesh}, ""},
		{"run in another folder", "", []string{skip + inMesh + pass + inStore}, "\nmesh TestA "},
		{"only the parent runs", "", []string{skip + inMesh, subtest + inMesh}, "\nmesh TestA/b/c needs root\n"},
		{"only the parent is listed", "e2e/sites TestA a reason", []string{subtest + inPool}, "\ne2e/sites TestA/b/c "},
		{"all subtests are listed", "e2e/sites TestA/* a reason", []string{subtest + inPool}, ""},
		{"only the subtests are listed", "e2e/sites TestA/* a reason", []string{skip + inPool}, "\ne2e/sites TestA "},
		{"a stage has no output", "", []string{pass + inMesh, ""}, "missing or empty"},
		{"the real list", readFile(t, ".ci/allowed-skips"), []string{pass + inMesh}, ""},
	} {
		out, passed := checkSkips(t, c.list, c.logs...)
		if passed != (c.failure == "") || !strings.Contains(out, c.failure) {
			t.Errorf("%s: passed = %v, want the failure %q:\n%s", c.name, passed, c.failure, out)
		}
	}
}
