package suite

import (
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"meshnode/e2e/support/fixture"
)

var ending = flag.String("ending", "", "how TestRow ends")

// TestRow is the test that TestRecordedResults runs in a process of its own.
func TestRow(t *testing.T) {
	if *ending == "" {
		t.Skip("TestRecordedResults runs it")
	}
	Covers(t, 1)
	switch *ending {
	case "skip":
		t.SkipNow()
	case "fail early":
		t.FailNow()
	case "no result":
		return
	}
	Measured(t, 1, "new")
	switch *ending {
	case "fail late":
		t.Fail()
	case "panic":
		panic("planted")
	case "exit":
		os.Exit(3)
	}
}

func TestRecordedResults(t *testing.T) {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ ending, run, want string }{
		{"pass", "TestRow", "new"},
		{"pass", "TestRow/part", "old"},
		{"skip", "TestRow", "old"},
		{"no result", "TestRow", "not measured: its part of the test was skipped"},
		{"fail early", "TestRow", "**failed**"},
		{"fail late", "TestRow", "**failed**; new"},
		{"panic", "TestRow", "**failed**; new"},
		{"exit", "TestRow", "**failed**"},
	} {
		const page = "| 10 | other | promise | old |\n| 1 | fault | promise | RESULT |\n"
		dir := fixture.WriteFiles(t, map[string]string{"go.mod": "", "e2e/FAULTS.md": strings.Replace(page, "RESULT", "old", 1)})
		test := exec.Command(program, "-test.run", c.run, "-long", "-update", "-ending", c.ending)
		test.Dir = dir
		out, _ := test.CombinedOutput() // most of them fail
		if got, err := os.ReadFile(filepath.Join(dir, "e2e/FAULTS.md")); string(got) != strings.Replace(page, "RESULT", c.want, 1) {
			t.Errorf("%s of %s: want %q in\n%s%v\n%s", c.ending, c.run, c.want, got, err, out)
		}
	}
}

func TestEachRowHasOneTest(t *testing.T) {
	tests := make(map[string]int) // by row
	for _, pattern := range []string{"../../suites/*/*/*_test.go", "../../long/*/*_test.go"} {
		names, err := filepath.Glob(pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			for _, call := range regexp.MustCompile(`suite\.Covers\(t, ([0-9, ]+)\)`).FindAllStringSubmatch(readText(t, name), -1) {
				for row := range strings.SplitSeq(call[1], ", ") {
					tests[row]++
				}
			}
		}
	}
	for _, line := range regexp.MustCompile(`(?m)^\| ([0-9]+) \|.*`).FindAllStringSubmatch(readText(t, "../../FAULTS.md"), -1) {
		if row := line[1]; tests[row] != 1 || strings.Count(line[0], " | ") != 3 {
			t.Errorf("row %s needs four cells and one test, and has %d tests: %s", row, tests[row], line[0])
		}
		delete(tests, line[1])
	}
	for row := range tests {
		t.Errorf("a test covers row %s, which e2e/FAULTS.md does not have", row)
	}
}

func readText(t *testing.T, path string) string {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}
