package suite

import (
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// Lifetime is the period in which a process of a single-worker app ran, in Unix milliseconds.
type Lifetime struct {
	Node  string
	Began int64
	Last  int64
}

// ReadLifetimes returns the lifetimes that processes recorded in a folder, sorted by start.
func ReadLifetimes(t *testing.T, notes string) []Lifetime {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(notes, "*"))
	if err != nil {
		t.Fatal(err)
	}
	var out []Lifetime
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		var l Lifetime
		if json.Unmarshal(text, &l) == nil { // else it is being written
			out = append(out, l)
		}
	}
	slices.SortFunc(out, func(a, b Lifetime) int { return cmp.Compare(a.Began, b.Began) })
	return out
}

// ReadRunning returns the lifetimes of the processes that are still running.
func ReadRunning(t *testing.T, notes string) []Lifetime {
	t.Helper()
	return slices.DeleteFunc(ReadLifetimes(t, notes),
		func(l Lifetime) bool { return time.Since(time.UnixMilli(l.Last)) >= 500*time.Millisecond })
}

// CheckRanAlone checks that no two processes ran at the same time.
func CheckRanAlone(t *testing.T, notes string) {
	t.Helper()
	var before Lifetime
	for _, l := range ReadLifetimes(t, notes) {
		if l.Began <= before.Last {
			t.Errorf("two at once for %d ms: %+v, %+v", before.Last-l.Began, before, l)
		}
		if l.Last > before.Last {
			before = l
		}
	}
}
