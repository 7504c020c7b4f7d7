package cli

import (
	"flag"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"meshnode/node/portable/config"
)

var (
	inlineCommand = regexp.MustCompile("`((?:[A-Z_]+=\\S+ )*(?:bin/)?meshnode [^`]+)`")
	fencedCommand = regexp.MustCompile(`^\s*(?:[A-Z_]+=\S+ )*(?:bin/)?meshnode(?: .*)?$`)
	trailer       = regexp.MustCompile(`\s+#.*|\s{3,}.*| && .*| \| .*|;.*`)
	quotedArg     = regexp.MustCompile(`"[^"]*"|'[^']*'`)
)

// Every command line in the manual uses an existing command and valid flags.
func TestManualShowsCommandsThatExist(t *testing.T) {
	pages, err := filepath.Glob("../../../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}
	lines := 0
	for _, page := range append(pages, "../../../README.md", "../../../deploy/README.md") {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		fenced := false
		for line := range strings.SplitSeq(string(text), "\n") {
			var found []string
			switch {
			case strings.HasPrefix(strings.TrimSpace(line), "```"):
				fenced = !fenced
			case fenced && fencedCommand.MatchString(line):
				found = []string{strings.TrimSpace(line)}
			case !fenced:
				for _, m := range inlineCommand.FindAllStringSubmatch(line, -1) {
					found = append(found, m[1])
				}
			}
			for _, command := range found {
				lines++
				if err := parseOnly(command); err != nil {
					t.Errorf("%s: %s: %v", filepath.Base(page), command, err)
				}
			}
		}
	}
	if lines < 40 {
		t.Errorf("only %d command lines were found", lines)
	}
	for _, wrong := range []string{"meshnode begin x", "meshnode start -nmae x", "meshnode -jion x"} {
		if parseOnly(wrong) == nil {
			t.Errorf("%s is taken for a command", wrong)
		}
	}
}

// parseOnly parses a command line as main does, without running it.
func parseOnly(command string) error {
	const space = "\x00" // stands for a space inside quotes
	words := strings.Fields(quotedArg.ReplaceAllStringFunc(trailer.ReplaceAllString(command, ""), func(q string) string {
		return strings.ReplaceAll(q[1:len(q)-1], " ", space)
	}))
	for i := range words {
		words[i] = strings.ReplaceAll(words[i], space, " ")
	}
	for len(words) > 0 && !strings.HasSuffix(words[0], "meshnode") {
		words = words[1:]
	}
	words = words[1:]
	fs := flag.NewFlagSet("", flag.ContinueOnError)
	fs.SetOutput(io.Discard)
	if len(words) == 0 || strings.HasPrefix(words[0], "-") {
		config.NewFlags(fs)
	} else {
		v, ok := findVerb(words[0])
		if !ok {
			return usagef("there is no command %q", words[0])
		}
		v.declare(fs)
		words = words[1:]
	}
	_, _, err := config.ParseArgs(fs, words)
	return err
}
