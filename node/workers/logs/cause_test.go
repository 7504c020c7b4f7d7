package logs

import (
	"strings"
	"testing"
	"time"
)

// gulp is output that a process has written some time before its end.
type gulp struct {
	age    time.Duration
	stream int // 1 is standard error
	text   string
}

func newEndedRun(ended time.Time, gulps []gulp) *Run {
	r := &Run{tails: [2]*tail{{}, {}}}
	for _, g := range gulps {
		for line := range strings.SplitSeq(g.text, "\n") {
			r.tails[g.stream].add([]byte(line), ended.Add(-g.age))
		}
	}
	return r
}

func TestCauseBelongsToTheEnd(t *testing.T) {
	const (
		handled  = "Error: handled\n    at pay (/app/a.js:1:1)"
		source   = "/app/a.js:2\nthrow new RangeError(text)\n^\n\n"
		trailer  = "\n\nNode.js v26.0.0"
		thrown   = source + "RangeError: real\n    at f (/app/a.js:2:1)"
		rejected = source + `UnhandledPromiseRejection: It had no catch. The promise rejected with the reason "real".` +
			"\n    at f (node:internal/a:1:1) {\n  code: 'ERR_UNHANDLED_REJECTION'\n}"
		heap    = "FATAL ERROR: Reached heap limit Allocation failed - JavaScript heap out of memory"
		python  = "Traceback (most recent call last):\n  File \"a.py\", line 1\n    f()\n    ^^^\n"
		chained = python + "KeyError: 'real'\n\nDuring handling of the above exception, another exception occurred:\n\n" +
			python + "ValueError: second"
	)
	ended := time.Now()
	exit := func(r *Run) Cause { return r.ExplainExit(ended, true) }
	job := func(r *Run) Cause { return r.ExplainExit(ended, false) }
	kill := func(r *Run) Cause { return r.ExplainKill(ended) }
	abort := func(r *Run) Cause { return r.ExplainAbort(ended) }
	start := (*Run).ExplainStart
	old, fresh := gulp{time.Minute, 1, handled}, gulp{100 * time.Millisecond, 1, handled}
	for name, c := range map[string]struct {
		explain func(*Run) Cause
		gulps   []gulp
		want    string
	}{
		"throws later":         {exit, []gulp{old, {0, 1, thrown + trailer}}, "RangeError: real"},
		"busy":                 {exit, []gulp{fresh, fresh, {0, 1, thrown + trailer}, {0, 0, "Error: handled"}}, "RangeError: real"},
		"busy, logs and exits": {exit, []gulp{fresh, fresh, {0, 1, "TypeError: real\n    at f (a.js:1:1)"}}, "TypeError: real"},
		"busy, throws a text":  {exit, []gulp{fresh, {0, 1, source + "real" + trailer}}, "real"},
		"busy logger":          {exit, []gulp{{0, 0, `{"type":"Error"}` + "\n" + `{"type":"TypeError"}`}}, `{"type":"TypeError"}`},
		"cause":                {exit, []gulp{fresh, {0, 1, thrown + " {\n  [cause]: Error: inner\n}" + trailer}}, "RangeError: real"},
		"chained tracebacks":   {exit, []gulp{{0, 1, python + "OSError: handled"}, {0, 1, chained}}, "KeyError: 'real'"},
		"npm":                  {exit, []gulp{{0, 1, "sh: 1: x: not found\nnpm error Error: command failed"}}, "sh: 1: x: not found"},
		"bun":                  {exit, []gulp{{0, 1, "error: real\nerror: script \"start\" exited with code 1"}}, "error: real"},
		"plain words":          {exit, []gulp{{2 * time.Second, 1, handled}, {0, 1, "no licence"}}, "no licence"},
		"slow to end":          {exit, []gulp{{2 * time.Second, 1, "Error: real"}}, "Error: real"},
		"drains":               {exit, []gulp{{2 * time.Second, 1, "Error: real"}, {0, 0, "GET / 200"}}, "Error: real"},
		"abort in a shell":     {abort, []gulp{{time.Minute, 1, heap}, {0, 1, "Aborted (core dumped)"}}, heap},
		"survived assertion":   {abort, []gulp{{time.Hour, 1, "Assertion failed: old"}}, ""},
		"rejects with a text":  {exit, []gulp{{0, 1, rejected + trailer}}, `UnhandledPromiseRejection: "real".`},
		"silent exit":          {exit, []gulp{old}, ""},
		"no output":            {exit, nil, ""},
		"log of requests":      {exit, []gulp{old, {0, 0, "GET / 200"}}, ""},
		"job":                  {job, []gulp{old, {0, 0, "disk is full"}}, "disk is full"},
		"heap":                 {abort, []gulp{old, {time.Minute, 1, heap + strings.Repeat("\n12: 0x5601 [node]", 60)}}, heap},
		"silent abort":         {abort, []gulp{fresh}, ""},
		"killed":               {kill, []gulp{{time.Minute, 1, "meshnode: old"}, fresh}, ""},
		"killed with a note":   {kill, []gulp{fresh, {0, 1, "meshnode: it hangs"}}, "meshnode: it hangs"},
		"start":                {start, []gulp{old, {0, 1, thrown + trailer}}, "RangeError: real"},
		"start that gives up":  {start, []gulp{{time.Minute, 1, "Error: real"}, {0, 0, "bye"}}, "Error: real"},
	} {
		if got := c.explain(newEndedRun(ended, c.gulps)).Headline; got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
