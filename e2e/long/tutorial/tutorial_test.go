package tutorial

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

// block is a code block of a page: a file if its first line names one, else commands.
type block struct {
	before string // the text since the last block
	code   string
	output string // expected output, from a text block directly after
}

var (
	fenced   = regexp.MustCompile("(?s)(.*?)```(\\w+)\n(.*?)```")
	fileName = regexp.MustCompile(`^(?:#|//) (\S+\.\w+)\n`)
)

func readBlocks(t *testing.T, page string) (blocks []block) {
	t.Helper()
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range fenced.FindAllStringSubmatch(string(text), -1) {
		if m[2] == "text" && strings.TrimSpace(m[1]) == "" {
			blocks[len(blocks)-1].output = m[3]
		} else {
			blocks = append(blocks, block{before: m[1], code: m[3]})
		}
	}
	return blocks
}

func TestTutorial(t *testing.T) {
	w := newWorld(t, emptyDisk)
	for _, b := range readBlocks(t, "../../../docs/tutorial.md") {
		switch {
		case strings.Contains(b.before, "At your DNS provider"):
			// Wait for two failed orders, so that no scheduled retry is imminent.
			w.awaitFor(3*time.Minute, `[ $(ssh root@web-1 journalctl -u meshnode | grep -c 'no certificate was given') -ge 2 ]`)
			w.hasRecords.Store(true)
		case strings.Contains(b.before, "## 2."):
			w.useTestCA()
		case strings.Contains(b.before, "All three servers are gone"):
			w.expectOnlyPublicPorts()
			w.followReadme()
			w.replaceServers()
		}
		w.follow(b)
	}
	w.changeDatabasePassword()
	w.addServerByHand()
	w.switchServiceOnAndOff()
}

// followReadme runs the README's quick start. It deletes all apps, because the README shows a first deploy to three servers.
func (w *world) followReadme() {
	w.await("! meshnode members | grep failed && meshnode delete all && meshnode db delete shop-postgres -confirm shop-postgres")
	w.await(`mkdir ~/readme; cd ~/readme; echo "require('http').createServer((q, r) => r.end()).listen(3000)" >server.js; npm init -y`)
	blocks := readBlocks(w.t, "../../../README.md")
	w.follow(blocks[0])
	w.expectOnlyPublicPorts()
	w.follow(block{code: "meshnode db replicate", output: "PostgreSQL survives the loss of any server..."})
	for command := range strings.Lines(blocks[1].code) {
		switch command, _, _ = strings.Cut(command, "  "); command {
		case "make test": // CI runs it
		case "make demo": // job control gives it a process group, as a terminal does
			w.follow(block{code: "set -m; (cd ~/meshnode && exec " + command + " >~/demo.log 2>&1) & demo=$!; set +m"})
			w.awaitFor(5*time.Minute, `curl -fsS "$(grep ^http: ~/demo.log)" >/dev/null`)
			w.follow(block{code: "kill -INT -$demo; wait $demo; cat ~/demo.log", output: "stopping ..."})
		default:
			w.follow(block{code: "(cd ~/meshnode && " + command + ")"})
		}
	}
}

// follow executes a block and checks its output. It retries only where the page tells the reader to wait.
func (w *world) follow(b block) {
	w.t.Helper()
	if name := fileName.FindStringSubmatch(b.code); name != nil {
		w.await("cat >" + name[1] + " <<'END'\n" + b.code + "END")
		return
	}
	printed, err := w.runLines(b.code)
	if strings.Contains(b.before, "After a few seconds") {
		for end := time.Now().Add(time.Minute); time.Now().Before(end) && cmp.Or(err, findLines(b.output, printed)) != nil; {
			printed, err = w.runLines(b.code)
		}
	}
	if err != nil {
		w.t.Fatal(err)
	}
	if err := findLines(b.output, printed); err != nil {
		w.t.Error(err)
	}
}

func (w *world) runLines(code string) (printed string, err error) {
	for command := range strings.Lines(code) {
		out, err := w.run(strings.TrimSpace(command))
		if printed += out; err != nil {
			return printed, err
		}
	}
	return printed, nil
}

// volatileText matches output that differs between runs: times, sizes, percentages, dates, hashes, and Raft roles.
var volatileText = regexp.MustCompile(`\d[\dm.]* ?(%|[mu]?s\b|[KMG]?i?B\b)|\d{4}-\d\d-\d\d \d\d:\d\d:\d\d|\b[0-9a-f]{8,}\b|` +
	`\b(leader|voter)\s\s`)

// findLines checks that the lines shown on the page were printed, in order. In a line, "..." matches any text.
func findLines(shown, printed string) error {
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
