package main

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestEachVerdictOfALogCounts(t *testing.T) {
	outcomes := parseOutcomes(`--- PASS: TestSerial (3.00s)
    --- PASS: TestSerial/a (1.00s)
--- FAIL: TestBroken (1.00s)
    --- PASS: TestBroken/a (1.00s)
    --- PASS: TestQuoted (1.00s)
--- SKIP: TestSkipped (0.00s)
FAIL
FAIL	meshnode/e2e/long/a	5.000s
--- PASS: TestParallel (0.00s)
    --- PASS: TestParallel/a (2.00s)
    --- PASS: TestParallel/b (2.50s)
ok  	meshnode/e2e/a	2.500s
--- PASS: TestBeforeThePanic (1.00s)
FAIL	meshnode/mesh	2.000s
--- PASS: TestOfThePool (4.00s)
ok  	e2e/b:TestOfThePool	4.100s
--- PASS: TestThatLeaks (4.00s)
FAIL	e2e/b:TestThatLeaks	4.100s
`)

	var got []string
	for _, found := range outcomes {
		got = append(got, fmt.Sprint(found.test, found.hasPassed, found.took))
	}
	want := []string{"e2e/long/a:TestSerial true 3s", "e2e/long/a:TestBroken false 1s", "e2e/a:TestParallel true 4.5s",
		"mesh:TestBeforeThePanic true 1s", "mesh:TestMain false 0s", "e2e/b:TestOfThePool true 4s", "e2e/b:TestThatLeaks false 0s"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFailureOutlastsLaterPasses(t *testing.T) {
	path, flaky := filepath.Join(t.TempDir(), "results"), test{suite: "mesh", name: "TestA"}
	begun := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

	var said strings.Builder
	for day, hasPassed := range []bool{true, false, true, true} {
		results, err := readHistory(path)
		if err != nil {
			t.Fatal(err)
		}

		at := moment{begun.AddDate(0, 0, day), fmt.Sprint("commit", day)}
		err = results.save(flaky, results.find(flaky).with(hasPassed, time.Second, at))
		if err != nil {
			t.Fatal(err)
		}

		said.Reset()
		results.writeFailures(&said)
	}

	if want := "mesh:TestA has failed in 1 of 4 runs, last at 2027-01-02T00:00:00Z@commit1\n"; said.String() != want {
		t.Errorf("got %q, want %q", said.String(), want)
	}
}
