package promises

import (
	"regexp"
	"strings"
)

const (
	// Page is the path of the table from the module's root.
	Page = "docs/guarantees.md"
	// TestAllMark begins a row's tests that are too slow for CI, and FullSizeMark those that run in rotation.
	TestAllMark  = "test-all:"
	FullSizeMark = "full size:"
)

var testName = regexp.MustCompile("`(Test\\w+)`")

// Promise is a row of the table.
type Promise struct {
	Line       int
	EachChange []string // the tests that run for every change
	TestAll    []string // the tests that run only in make test-all
	FullSize   []string // the tests that run only in rotation
}

// Parse returns the promises in the text of the page.
func Parse(text string) []Promise {
	var all []Promise
	for i, line := range strings.Split(text, "\n") {
		cells := strings.Split(strings.Trim(line, "|"), "|")
		first := strings.TrimSpace(cells[0])
		isHeading := first == "promise" ||
			first == "---" ||
			(strings.HasPrefix(first, "**") && strings.HasSuffix(line, "| | |"))
		if !strings.HasPrefix(line, "|") || isHeading {
			continue
		}
		usualSize, fullSize, _ := strings.Cut(cells[len(cells)-1], FullSizeMark)
		eachChange, testAll, _ := strings.Cut(usualSize, TestAllMark)
		all = append(all, Promise{Line: i + 1, EachChange: listTests(eachChange), TestAll: listTests(testAll),
			FullSize: listTests(fullSize)})
	}
	return all
}

func listTests(text string) []string {
	var names []string
	for _, match := range testName.FindAllStringSubmatch(text, -1) {
		names = append(names, match[1])
	}
	return names
}
