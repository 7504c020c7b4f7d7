package web

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

func TestEachOwnStatusHasACauseInTheManual(t *testing.T) {
	manual, err := os.ReadFile("../../docs/troubleshooting.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range Causes() {
		if !strings.Contains(string(manual), "\n| `"+c.Word+"` |") {
			t.Errorf("the manual lacks the cause %s", c.Word)
		}
	}
	own, _ := filepath.Glob("*.go")
	parser, _ := filepath.Glob("http1/*.go")
	for _, file := range append(own, parser...) {
		source, _ := os.ReadFile(file)
		for _, match := range regexp.MustCompile(`(?:Refusal\{Status|reply\{status): ([45]\d\d)`).FindAllSubmatch(source, -1) {
			if status, _ := strconv.Atoi(string(match[1])); causeOf(status, "") == causeOther && !strings.HasSuffix(file, "_test.go") {
				t.Errorf("%s: the status %d has no cause", file, status)
			}
		}
	}
}
