package machines

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

// Block is a code block of a page: a file if its first line names one, else commands.
type Block struct {
	Before string // the text since the last block
	Code   string
	Output string // expected output, from a text block directly after
}

var (
	fenced   = regexp.MustCompile("(?s)(.*?)```(\\w+)\n(.*?)```")
	fileName = regexp.MustCompile(`^(?:#|//) (\S+\.\w+)\n`)
)

// ReadBlocks returns the code blocks of a page.
func ReadBlocks(t *testing.T, page string) (blocks []Block) {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range fenced.FindAllStringSubmatch(string(text), -1) {
		if m[2] == "text" && strings.TrimSpace(m[1]) == "" {
			blocks[len(blocks)-1].Output = m[3]
		} else {
			blocks = append(blocks, Block{Before: m[1], Code: m[3]})
		}
	}
	return blocks
}

// Follow executes a block and checks its output. It retries only where the page tells the reader to wait.
func (w *World) Follow(b Block) {
	w.T.Helper()
	if name := fileName.FindStringSubmatch(b.Code); name != nil {
		w.Await("cat >" + name[1] + " <<'END'\n" + b.Code + "END")
		return
	}
	printed, err := w.RunLines(b.Code)
	if strings.Contains(b.Before, "After a few seconds") {
		for end := time.Now().Add(time.Minute); time.Now().Before(end) && cmp.Or(err, FindLines(b.Output, printed)) != nil; {
			printed, err = w.RunLines(b.Code)
		}
	}
	if err != nil {
		w.T.Fatal(err)
	}
	if err := FindLines(b.Output, printed); err != nil {
		w.T.Error(err)
	}
}

// RunLines runs each line as a command, up to the first failure.
func (w *World) RunLines(code string) (printed string, err error) {
	for command := range strings.Lines(code) {
		out, err := w.Run(strings.TrimSpace(command))
		if printed += out; err != nil {
			return printed, err
		}
	}
	return printed, nil
}

// volatileText matches output that differs between runs: times, sizes, percentages, dates, hashes, and Raft roles.
var volatileText = regexp.MustCompile(`\d[\dm.]* ?(%|[mu]?s\b|[KMG]?i?B\b)|\d{4}-\d\d-\d\d \d\d:\d\d:\d\d|\b[0-9a-f]{8,}\b|` +
	`\b(leader|voter)\s\s`)

// FindLines checks that the lines shown on the page were printed, in order. In a line, "..." matches any text.
func FindLines(shown, printed string) error {
	normalize := func(line string) string {
		return strings.Join(strings.Fields(volatileText.ReplaceAllString(line, "N ")), " ")
	}
	rest := strings.Split(printed, "\n")
	for line := range strings.Lines(shown) {
		if line = normalize(line); line == "" || line == "..." {
			continue
		}
		want := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(line), `\.\.\.`, ".*") + "$")
		for len(rest) > 0 && !want.MatchString(normalize(rest[0])) {
			rest = rest[1:]
		}
		if len(rest) == 0 {
			return fmt.Errorf("the page shows %q, and the commands print:\n%s", line, printed)
		}
		rest = rest[1:]
	}
	return nil
}
