package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"
)

var (
	// The verdict of a top-level test, or of one of its own subtests.
	passLine    = regexp.MustCompile(`^(?:    )?--- PASS: (\w+)(/\S+)? \(([\d.]+s)\)$`)
	packageLine = regexp.MustCompile(`^(?:ok  |FAIL)\tmeshnode/(\S+)\t`)
)

// recordLog adds the passes in the output of go test -v -long to the history.
func recordLog(ctx context.Context, o options) error {
	output, err := os.ReadFile(o.record)
	if err != nil {
		return err
	}
	passes, err := readHistory(o.history)
	if err != nil {
		return err
	}
	commit, err := findCommit(ctx)
	if err != nil {
		return err
	}
	tests, times := parsePasses(string(output))
	tests, err = selectLarger(tests)
	if err != nil {
		return err
	}
	for _, t := range tests {
		err := passes.save(t, entry{passed: time.Now(), commit: commit, took: times[t]})
		if err != nil {
			return err
		}
	}
	fmt.Printf("passes recorded in %s: %d\n", o.history, len(tests))
	return nil
}

// parsePasses returns the top-level tests that have passed, and their times. Only the line after the tests names their folder.
func parsePasses(output string) ([]test, map[test]time.Duration) {
	var tests []test
	var names []string
	times := make(map[test]time.Duration)
	own, ofSubtests := make(map[string]time.Duration), make(map[string]time.Duration)
	for line := range strings.SplitSeq(output, "\n") {
		if match := passLine.FindStringSubmatch(line); match != nil {
			name, subtest := match[1], match[2]
			took, _ := time.ParseDuration(match[3]) // the pattern admits only seconds
			if subtest != "" {
				ofSubtests[name] += took
			} else if !strings.HasPrefix(line, " ") {
				names = append(names, name)
				own[name] = took
			}
		}
		if match := packageLine.FindStringSubmatch(line); match != nil {
			for _, name := range names {
				t := test{suite: match[1], name: name}
				tests = append(tests, t)
				times[t] = max(own[name], ofSubtests[name]) // a test's own time leaves out its parallel subtests
			}
			names = nil
			clear(ofSubtests)
		}
	}
	return tests, times
}

func findCommit(ctx context.Context) (string, error) {
	commit, err := exec.CommandContext(ctx, "git", "rev-parse", "--short=8", "HEAD").Output()
	if err != nil {
		return "", fmt.Errorf("a pass is recorded with its commit, so run this in a git clone: %w", err)
	}
	return strings.TrimSpace(string(commit)), nil
}
