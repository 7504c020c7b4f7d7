package main

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"meshnode/e2e/support/promises"
)

// promised has the names of the tests that docs/guarantees.md names.
type promised struct {
	eachChange []string
	fullSize   []string
}

func readPromised(page string) (promised, error) {
	text, err := os.ReadFile(page)
	if err != nil {
		return promised{}, err
	}
	var p promised
	for _, promise := range promises.Parse(string(text)) {
		p.eachChange = append(p.eachChange, promise.EachChange...)
		p.fullSize = append(p.fullSize, promise.FullSize...)
	}
	slices.Sort(p.eachChange)
	p.eachChange = slices.Compact(p.eachChange)
	return p, nil
}

// selectFolders returns the folders that declare one of the tests, so that no other folder is built.
func selectFolders(folders, names []string) ([]string, error) {
	var selected []string
	for _, folder := range folders {
		declared, err := readDeclarations(folder)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(names, declared.has) {
			selected = append(selected, folder)
		}
	}
	return selected, nil
}

// checkAllPassed fails for a test that was skipped or not found too, because nothing has then shown its promise.
func checkAllPassed(names []string, results []result) error {
	var missing []string
	for _, name := range names {
		hasPassed := slices.ContainsFunc(results, func(res result) bool { return res.name == name && res.verdict == verdictPassed })
		if !hasPassed {
			missing = append(missing, name)
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("%s names tests that have not passed: %s", promises.Page, strings.Join(missing, ", "))
	}
	return nil
}
