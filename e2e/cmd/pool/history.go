package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"
)

const (
	historyHeader = "# By make test-long and test-NAME: each test, the time and commit of its last pass at full size, and its duration.\n"
	never         = "-"
)

// entry is what is known of a test. The zero value is a test that has never run.
type entry struct {
	passed time.Time
	commit string
	took   time.Duration
}

// history is the file that says when each test last passed at its full size. It is committed, so that all clones share one rotation.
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

func parseEntry(fields []string) (entry, error) {
	if len(fields) != 3 {
		return entry{}, errors.New("a line has a test, a time, a commit and a duration")
	}
	took, err := time.ParseDuration(fields[2])
	if err != nil {
		return entry{}, err
	}
	if fields[0] == never {
		return entry{took: took}, nil
	}
	passed, err := time.Parse(time.RFC3339, fields[0])
	return entry{passed: passed, commit: fields[1], took: took}, err
}

func (h *history) find(t test) entry { return h.entries[t.String()] }

func (h *history) save(t test, e entry) error {
	h.entries[t.String()] = e
	text := []byte(historyHeader)
	for _, name := range slices.Sorted(maps.Keys(h.entries)) {
		e := h.entries[name]
		passed, commit := never, never
		if !e.passed.IsZero() {
			passed, commit = e.passed.UTC().Format(time.RFC3339), e.commit
		}
		text = fmt.Appendf(text, "%s %s %s %s\n", name, passed, commit, e.took.Round(time.Second))
	}
	return os.WriteFile(h.path, text, 0o644)
}
