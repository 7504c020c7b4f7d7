package main

import (
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/promises"
)

func mustReadDeclarations(t *testing.T, folder string) declarations {
	t.Helper()
	declared, err := readDeclarations(folder)
	if err != nil {
		t.Fatal(err)
	}
	return declared
}

// listFolders returns the folders of the clone that have a file which matches the pattern.
func listFolders(t *testing.T, pattern string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(lab.Path(t, "."), pattern))
	if err != nil || len(files) == 0 {
		t.Fatalf("nothing matches %s: %v", pattern, err)
	}
	var folders []string
	for _, file := range files {
		folders = append(folders, filepath.Dir(file))
	}
	return slices.Compact(folders)
}

func TestRotationLeavesOutWhatOnlyRepeatsCI(t *testing.T) {
	dir := t.TempDir()
	fixture.WriteFile(t, filepath.Join(dir, "a_test.go"), `package a
var cases = []func(){func() { suite.Span(1, 2) }}
func (c cluster) await() { suite.CheckTime() }
func repeat()            { repeat() }
func TestSame()          { suite.Covers(); repeat() }
func TestLarger()        { _ = suite.Full() }
func TestTimed()         { newCluster().await() }
func TestTable()         { cases[0]() }
`)
	tests := []test{{suite: "e2e/long/a", name: "TestLong"}}
	for _, name := range []string{"TestSame", "TestLarger", "TestTimed", "TestTable"} {
		tests = append(tests, test{suite: dir, name: name})
	}
	larger, err := selectLarger(tests)
	if err != nil || !slices.Equal(larger, slices.Delete(tests, 1, 2)) {
		t.Errorf("got %v, %v", larger, err)
	}
}

// A test that CI skips for its size, and that the rotation leaves out, would run nowhere.
func TestRotationHasWhatCILeavesOut(t *testing.T) {
	named, err := readPromised(lab.Path(t, promises.Page))
	if err != nil {
		t.Fatal(err)
	}
	leftOut := named.fullSize
	for line := range strings.Lines(readFile(t, ".ci/allowed-skips")) {
		if strings.Contains(line, "make test-") {
			leftOut = append(leftOut, strings.TrimSuffix(strings.Fields(line)[1], "/*"))
		}
	}
	for _, folder := range listSuites(t) {
		declared := mustReadDeclarations(t, folder)
		for _, name := range leftOut {
			if declared.has(name) && !declared.reaches(name, fullSizeHelpers) {
				t.Errorf("%s of %s is not in the rotation, because it uses none of %v", name, folder, fullSizeHelpers)
			}
		}
	}
}

// The rotation reads only a suite's own folder, so it must know each helper elsewhere that depends on the size.
func TestHelpersOfTheFullSizeAreKnown(t *testing.T) {
	// These only choose how a test runs, and where its results go.
	known := append([]string{"suite.AloneIfTimed", "suite.Covers", "suite.Updating", "suite.MainLong"}, fullSizeHelpers...)
	helpers := slices.Concat(listFolders(t, "e2e/lab/*.go"), listFolders(t, "e2e/lab/*/*.go"), listFolders(t, "e2e/support/*/*.go"))
	for _, folder := range helpers {
		targets := fullSizeHelpers
		if filepath.Base(folder) == "suite" {
			targets = []string{"long"}
		}
		declared := mustReadDeclarations(t, folder)
		for name := range declared {
			helper := filepath.Base(folder) + "." + name
			isHelper := token.IsExported(name) && !strings.HasPrefix(name, "Test")
			if isHelper && !slices.Contains(known, helper) && declared.reaches(name, targets) {
				t.Errorf("%s depends on -long: add it to fullSizeHelpers", helper)
			}
		}
	}
}

func listSuites(t *testing.T) []string {
	t.Helper()
	return slices.Concat(listFolders(t, "e2e/suites/*/*/suite_test.go"), listFolders(t, "e2e/cmd/*/suite_test.go"))
}
