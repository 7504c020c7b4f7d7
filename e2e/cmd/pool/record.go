package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"
)

// wholePackage stands for a failure that no test has reported, such as a panic or a leaked goroutine.
const wholePackage = "TestMain"

var (
	// The verdict of a top-level test, or of one of its own subtests.
	verdictLine = regexp.MustCompile(`^(    )?--- (PASS|FAIL): (\w+)(/\S+)? \(([\d.]+s)\)$`)
	// The line after the tests names their folder: "meshnode/FOLDER" from go test, and "FOLDER:TEST" from the pool.
	folderLine = regexp.MustCompile(`^(ok  |FAIL)\t(?:meshnode/)?([^\s:]+)(?::(\w+))?\s`)
)

// outcome is how one top-level test of a log has ended.
type outcome struct {
	test
	hasPassed bool
	took      time.Duration
}

// recordLogs adds the results in the output of go test -v, or of the pool, to a history.
func recordLogs(ctx context.Context, o options, logs []string) error {
	results, err := readHistory(o.historyPath())
	if err != nil {
		return err
	}
	commit, err := findCommit(ctx)
	if err != nil {
		return err
	}

	outcomes, err := readOutcomes(logs, o.isFull)
	if err != nil {
		return err
	}
	for _, found := range outcomes {
		results.entries[found.String()] = results.find(found.test).with(found.hasPassed, found.took, moment{time.Now(), commit})
	}

	fmt.Printf("results recorded in %s: %d\n", results.path, len(outcomes))
	results.writeFailures(os.Stdout)
	return results.write()
}

// readOutcomes leaves out the tests of a run at full size that only repeat their usual size.
func readOutcomes(logs []string, isFull bool) ([]outcome, error) {
	var outcomes []outcome
	for _, log := range logs {
		output, err := os.ReadFile(log)
		if err != nil {
			return nil, err
		}
		outcomes = append(outcomes, parseOutcomes(string(output))...)
	}
	if !isFull {
		return outcomes, nil
	}

	var tests []test
	for _, found := range outcomes {
		tests = append(tests, found.test)
	}
	larger, err := selectLarger(tests)
	return slices.DeleteFunc(outcomes, func(found outcome) bool { return found.hasPassed && !slices.Contains(larger, found.test) }), err
}

func parseOutcomes(output string) []outcome {
	var all, ofFolder []outcome
	ofSubtests := make(map[string]time.Duration)
	for line := range strings.SplitSeq(output, "\n") {
		if match := verdictLine.FindStringSubmatch(line); match != nil {
			indent, verdict, name, subtest := match[1], match[2], match[3], match[4]
			took, _ := time.ParseDuration(match[5]) // the pattern admits only seconds
			if subtest != "" {
				ofSubtests[name] += took
			} else if indent == "" {
				ofFolder = append(ofFolder, outcome{test: test{name: name}, hasPassed: verdict == "PASS", took: took})
			}
		}

		match := folderLine.FindStringSubmatch(line)
		if match == nil {
			continue
		}

		if match[1] == "FAIL" {
			ofFolder = withFailure(ofFolder, cmp.Or(match[3], wholePackage))
		}
		for _, found := range ofFolder {
			found.suite = match[2]
			found.took = max(found.took, ofSubtests[found.name]) // a test's own time leaves out its parallel subtests
			all = append(all, found)
		}
		ofFolder = nil
		clear(ofSubtests)
	}
	return all
}

// withFailure blames the named test for a failed process in which no test has failed.
func withFailure(outcomes []outcome, name string) []outcome {
	if slices.ContainsFunc(outcomes, func(found outcome) bool { return !found.hasPassed }) {
		return outcomes
	}

	outcomes = slices.DeleteFunc(outcomes, func(found outcome) bool { return found.name == name })
	return append(outcomes, outcome{test: test{name: name}})
}

func findCommit(ctx context.Context) (string, error) {
	commit, err := exec.CommandContext(ctx, "git", "rev-parse", "--short=8", "HEAD").Output()
	if err != nil {
		return "", fmt.Errorf("a result is recorded with its commit, so run this in a git clone: %w", err)
	}
	return strings.TrimSpace(string(commit)), nil
}
