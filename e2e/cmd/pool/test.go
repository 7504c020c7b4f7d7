package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/binaries"
)

// test is one top-level test of a suite.
type test struct {
	suite, name string
	binary      string
	programs    string // the folder of the binaries that all tests share
	isolate     string // the path of .ci/isolate
	isPackage   bool   // its folder is no suite, so it never has the machine to itself, as in make test
	full        bool   // it runs at its full size, may fetch packages, and records its results
}

func (t test) String() string { return filepath.Clean(t.suite) + ":" + t.name }

type result struct {
	test
	output    []byte
	err       error
	verdict   string        // set by the report
	wall, cpu time.Duration // cpu includes the child processes that the test waited for
}

// listTests asks the suites' binaries in dir for their tests. Fuzz targets and examples count, as they do for go test.
func listTests(ctx context.Context, dir string, suites []string, pattern string) ([]test, error) {
	isolate, err := filepath.Abs(".ci/isolate")
	if err != nil {
		return nil, err
	}
	var tests []test
	for _, suite := range suites {
		binary := locateBinary(dir, suite)
		c := exec.CommandContext(ctx, binary, "-test.list", pattern, "-test.parallel=1")
		c.Dir, c.Stderr = suite, os.Stderr
		names, err := c.Output()
		if err != nil {
			return nil, fmt.Errorf("list the tests of %s: %w", suite, err)
		}
		_, err = os.Stat(filepath.Join(suite, "suite_test.go"))
		isPackage := err != nil
		for name := range strings.FieldsSeq(string(names)) {
			if !strings.HasPrefix(name, "Benchmark") {
				tests = append(tests, test{suite: suite, name: name, binary: binary, programs: dir, isolate: isolate, isPackage: isPackage})
			}
		}
	}
	return tests, nil
}

// locateBinary returns where a folder's test binary is. Its whole path counts, because e2e/suites/servers/faults and e2e/long/faults have
// the same name.
func locateBinary(dir, suite string) string { return filepath.Join(dir, "tests", suite+".test") }

func isLong(suite string) bool { return filepath.Base(filepath.Dir(suite)) == "long" }

func (t test) run(ctx context.Context, timeout time.Duration, env ...string) result {
	args := []string{t.binary, "-test.v", "-test.paniconexit0", "-test.parallel=2", "-test.timeout=" + timeout.String(),
		"-test.run=^" + t.name + "$"}
	if t.full {
		args = slices.Concat([]string{"-online"}, args, []string{"-long", "-update"})
	}
	c := exec.CommandContext(ctx, t.isolate, args...)
	c.Dir = t.suite
	c.Env = append(append(c.Environ(), binaries.FolderVariable+"="+t.programs), env...)
	// The kernel shares the CPU between sessions, and each isolated worker has one. In a common session, the nodes and clients of all
	// tests together would get no more than one busy worker of any test.
	c.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	c.Cancel = func() error { return syscall.Kill(-c.Process.Pid, syscall.SIGINT) }
	c.WaitDelay = 5 * time.Second // a process that the test left behind may hold its output open
	begun := time.Now()
	output, err := c.CombinedOutput()
	res := result{test: t, output: output, err: err, wall: time.Since(begun)}
	if c.ProcessState != nil {
		res.cpu = c.ProcessState.UserTime() + c.ProcessState.SystemTime()
	}
	return res
}

// endedAs reports whether the test binary has printed this verdict for the test, and has exited with 0.
func (r result) endedAs(verdict string) bool {
	return r.err == nil && bytes.Contains(r.output, []byte("--- "+verdict+": "+r.name+" ("))
}

// hasFailed reports whether the test, or one of its subtests, has printed a failure.
func (r result) hasFailed() bool { return bytes.Contains(r.output, []byte("--- FAIL: ")) }

func (r result) wantsPool() bool {
	return r.endedAs("SKIP") && bytes.Contains(r.output, []byte(lab.LeftForPool))
}
