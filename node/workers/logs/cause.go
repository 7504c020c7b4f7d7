package logs

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

const (
	// causeLifetime is how long a process may take to end after it has said why, for example to send the error to a tracker.
	causeLifetime = 3 * time.Second
	// reportTime is how long before the last line the report of a failure may begin.
	reportTime = time.Second
	// coreDumpTime is how long a process that aborts may take to end.
	coreDumpTime = 2 * time.Minute
)

// Cause is what the output of a process says about its failure. It is empty if no line belongs to that.
type Cause struct {
	Headline string   `json:"Headline"`
	Lines    []string `json:"Lines"` // all that belong to the failure
}

var (
	// fatalStart is how V8 and Go begin their last report.
	fatalStart = regexp.MustCompile(`^(FATAL ERROR|fatal error|panic): `)
	// abortLine is what runtimes and libraries print before they abort.
	abortLine = regexp.MustCompile(`^(FATAL ERROR|fatal error|panic|Fatal Python error): |^Uncaught |^#\s+Fatal |Assertion.* failed|` +
		`panicked at |^terminate called |what\(\): |^(free|malloc)\(\): |^double free `)
	// epilogue is what a package manager adds after its script has failed.
	epilogue = regexp.MustCompile(`^(npm (error|ERR!) |error: script "|error Command failed|\s*ELIFECYCLE)`)
	// chainLink is how Python joins the tracebacks of one crash.
	chainLink = regexp.MustCompile(`^(During handling of the above exception|The above exception was the direct cause)`)
	// caretLine is how Node.js marks the place of an uncaught error, below its source.
	caretLine = regexp.MustCompile(`^\s*\^+\s*$`)
)

// ExplainStart is for a process that never got ready. All its output belongs to that start, however long it took.
func (r *Run) ExplainStart() Cause {
	errs, out := r.tails[1].all(), r.tails[0].all()
	report := slices.Concat(dropEarlierErrors(errs, isErrorStart), dropEarlierErrors(out, isErrorStart))
	return Cause{Headline: Headline(report), Lines: slices.Concat(errs, out)}
}

// ExplainExit is for a process that has run for a while, and has exited by itself at the given time.
func (r *Run) ExplainExit(ended time.Time, isServer bool) Cause {
	errs, out := r.tails[1].findFinalReport(ended), r.tails[0].findFinalReport(ended)
	if isServer && !slices.ContainsFunc(out, namesError) { // such as its log of requests
		out = nil
	}
	return newCause(slices.Concat(errs, out))
}

// findFinalReport looks at one stream, because a server may log requests to the other while it ends after an error.
func (t *tail) findFinalReport(ended time.Time) []string {
	last := t.lastTime()
	if ended.Sub(last) > causeLifetime {
		return nil
	}
	return findLastReport(t.since(last.Add(-reportTime)))
}

// ExplainAbort is for a process that a signal such as SIGABRT has ended.
func (r *Run) ExplainAbort(ended time.Time) Cause {
	errs := r.tails[1].since(ended.Add(-coreDumpTime))
	lines := slices.DeleteFunc(errs, func(line string) bool { return !abortLine.MatchString(line) })
	return newCause(lines)
}

// ExplainKill is for a process that the node has killed. Only a note of the node can say why.
func (r *Run) ExplainKill(ended time.Time) Cause {
	errs := r.tails[1].since(ended.Add(-causeLifetime))
	notes := slices.DeleteFunc(errs, func(line string) bool { return !strings.HasPrefix(line, "meshnode: ") })
	return newCause(notes)
}

func newCause(lines []string) Cause { return Cause{Headline: Headline(lines), Lines: lines} }

// findLastReport also knows the errors of loggers, which begin their lines with a time or a brace.
func findLastReport(lines []string) []string {
	if slices.ContainsFunc(lines, isErrorStart) {
		return dropEarlierErrors(lines, isErrorStart)
	}
	return dropEarlierErrors(lines, func(line string) bool { return namesError(line) && !strings.HasPrefix(line, " ") })
}

// isErrorStart is false for an indented error, which is part of another.
func isErrorStart(line string) bool {
	return errorLine.MatchString(line) || fatalStart.MatchString(line)
}

// dropEarlierErrors returns the lines of one stream from where its last error begins. The process has survived those before it.
func dropEarlierErrors(lines []string, isStart func(string) bool) []string {
	if report := findUncaught(lines); report != nil {
		return report
	}
	start, isOpen := 0, true
	for i, line := range slices.Backward(lines) {
		switch {
		case chainLink.MatchString(line):
			isOpen = true
		case isOpen && isStart(line) && !epilogue.MatchString(line):
			start, isOpen = i, false
		}
	}
	return lines[start:]
}

// findUncaught returns what Node.js has printed about an uncaught value, which need not be an error.
func findUncaught(lines []string) []string {
	hasTrailer := false
	for i, line := range slices.Backward(lines) {
		hasTrailer = hasTrailer || strings.HasPrefix(line, "Node.js v")
		if hasTrailer && caretLine.MatchString(line) {
			return lines[i:]
		}
	}
	return nil
}
