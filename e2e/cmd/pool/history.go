package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	historyHeader = "# Written by make: each test, its passes and failures, its duration, and its last pass and failure.\n"
	never         = "-"
	entryFields   = 5
)

// entry is what is known of a test. The zero value is a test that has never run.
type entry struct {
	passes, failures int
	took             time.Duration
	passed, failed   moment // the last ones
}

// moment is when a test ran, and on which commit.
type moment struct {
	time   time.Time
	commit string
}

// with returns the entry after one more run. A failure keeps the duration of the last pass, because it may have ended early.
func (e entry) with(hasPassed bool, took time.Duration, at moment) entry {
	if !hasPassed {
		e.failures++
		e.failed = at
		return e
	}

	e.passes++
	e.passed = at
	e.took = took
	return e
}

func (m moment) String() string {
	if m.time.IsZero() {
		return never
	}
	return m.time.UTC().Format(time.RFC3339) + "@" + m.commit
}

func parseMoment(text string) (moment, error) {
	if text == never {
		return moment{}, nil
	}

	date, commit, _ := strings.Cut(text, "@")
	at, err := time.Parse(time.RFC3339, date)
	return moment{time: at, commit: commit}, err
}

// history is a file with the results of each test. It is committed, so that all clones know the same times and failures.
type history struct {
	path    string
	entries map[string]entry
}

func readHistory(path string) (*history, error) {
	h := &history{path: path, entries: make(map[string]entry)}
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return h, nil
	}
	if err != nil {
		return nil, err
	}
	for i, line := range strings.Split(string(text), "\n") {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(line, "#") {
			continue
		}
		h.entries[fields[0]], err = parseEntry(fields[1:])
		if err != nil {
			return nil, fmt.Errorf("%s:%d: %w; correct or delete the line", path, i+1, err)
		}
	}
	return h, nil
}

func parseEntry(fields []string) (e entry, err error) {
	if len(fields) != entryFields {
		return entry{}, errors.New("a line has a test, its passes and failures, a duration, and its last pass and failure")
	}

	var errs [entryFields]error
	e.passes, errs[0] = strconv.Atoi(fields[0])
	e.failures, errs[1] = strconv.Atoi(fields[1])
	e.took, errs[2] = time.ParseDuration(fields[2])
	e.passed, errs[3] = parseMoment(fields[3])
	e.failed, errs[4] = parseMoment(fields[4])
	return e, errors.Join(errs[:]...)
}

func (h *history) find(t test) entry { return h.entries[t.String()] }

func (h *history) save(t test, e entry) error {
	h.entries[t.String()] = e
	return h.write()
}

func (h *history) write() error {
	text := []byte(historyHeader)
	for _, name := range slices.Sorted(maps.Keys(h.entries)) {
		e := h.entries[name]
		text = fmt.Appendf(text, "%s %d %d %s %s %s\n", name, e.passes, e.failures, e.took.Round(100*time.Millisecond), e.passed, e.failed)
	}
	return os.WriteFile(h.path, text, 0o644)
}

// writeFailures names each test that has ever failed. It stays in the list until its line is deleted, with the fix of the cause.
func (h *history) writeFailures(out io.Writer) {
	for _, name := range slices.Sorted(maps.Keys(h.entries)) {
		if e := h.entries[name]; e.failures > 0 {
			fmt.Fprintf(out, "%s has failed in %d of %d runs, last at %s\n", name, e.failures, e.passes+e.failures, e.failed)
		}
	}
}
