package logs

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// Bounds of what is kept in memory for messages about a failed start.
const (
	tailLines   = 40      // the line that names an error of Node.js has up to 20 behind it
	maxTailLine = 1 << 10 // of which a longer line is cut
)

// tail is the last lines of one stream of one process. Its memory is used again, line for line.
type tail struct {
	mu    sync.Mutex
	lines [tailLines][]byte
	times [tailLines]time.Time // when each was read
	next  int                  // where the next line goes
	full  bool
}

func (t *tail) add(line []byte, at time.Time) {
	if isNativeFrame(line) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.times[t.next] = at
	t.lines[t.next] = append(t.lines[t.next][:0], line[:min(len(line), maxTailLine)]...)
	if t.next++; t.next == tailLines {
		t.next, t.full = 0, true
	}
}

// isNativeFrame matches lines like "12: 0x5601 [node]". V8 prints so many after its message that they would push that out of the tail.
func isNativeFrame(line []byte) bool {
	return bytes.HasPrefix(bytes.TrimLeft(line[:min(len(line), 8)], " 0123456789"), []byte(": 0x"))
}

func (t *tail) lastTime() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.times[(t.next+tailLines-1)%tailLines]
}

func (t *tail) all() []string { return t.since(time.Time{}) }

func (t *tail) since(begin time.Time) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []string
	for i := range tailLines {
		if at := (t.next + i) % tailLines; (t.full || at < t.next) && !t.times[at].Before(begin) {
			out = append(out, strings.ToValidUTF8(string(t.lines[at]), ""))
		}
	}
	return out
}

// errorLine is how Node.js, Python, Ruby and Java begin the line that names an uncaught error. The errors of pg are named "error". Node.js
// quotes the source first, which may be Error.captureStackTrace(err).
var errorLine = regexp.MustCompile(`^(Uncaught )?[\w.$]*(Error|Exception)\b([^.(]|$)|^error: |^UnhandledPromiseRejection: `)

// foreignFrame is a line of a stack within Node.js or a package.
var foreignFrame = regexp.MustCompile(`^\s+at .*(\bnode:|/node_modules/)[^{]*$`)

// DropForeignFrames leaves room for an error's message where only the last few lines are shown.
func DropForeignFrames(tail []string) []string {
	return slices.DeleteFunc(slices.Clone(tail), foreignFrame.MatchString)
}

// completeMessage adds the following lines to an error whose first line has only a name and a rule, like "TypeError: ======".
func completeMessage(line string, following []string) string {
	const rule = "=-*_# \t"
	if _, reason, isRejection := strings.Cut(line, "The promise rejected with the reason "); isRejection { // after 190 bytes of advice
		return "UnhandledPromiseRejection: " + reason
	}
	message := strings.TrimRight(line, rule)
	if !strings.HasSuffix(message, ":") || !errorLine.MatchString(line) {
		return line
	}
	for _, next := range following {
		next = strings.Trim(next, rule)
		if strings.HasPrefix(next, "at ") {
			break
		}
		message = strings.TrimSpace(message + " " + next)
	}
	return message
}

func namesError(line string) bool {
	return strings.Contains(line, "Error") || strings.Contains(strings.ToLower(line), "error:") || isErrorStart(line) ||
		strings.HasSuffix(line, ": not found") || strings.HasSuffix(line, ": command not found")
}

// Headline picks the line of a failure's report that says most: the first that begins with an error's name, else the first that
// names one, else the last that says anything. It is cut to 200 bytes.
func Headline(tail []string) string {
	best, rank := "", 0
	for i, l := range tail {
		t := strings.TrimSpace(l)
		if t == "" || strings.HasPrefix(t, "at ") || strings.HasPrefix(t, "Node.js v") || strings.HasPrefix(t, "(Use `node") || strings.Trim(t, "^~{}[](),; ") == "" {
			continue
		}
		r := 1
		switch {
		case isErrorStart(t):
			r = 3
		case namesError(t):
			r = 2
		case strings.HasPrefix(t, "> ") && rank > 0: // npm says what it runs
			continue
		}
		if r > rank || r == 1 && rank == 1 {
			best, rank = completeMessage(t, tail[i+1:]), r
		}
	}
	return strings.ToValidUTF8(best[:min(len(best), 200)], "")
}
