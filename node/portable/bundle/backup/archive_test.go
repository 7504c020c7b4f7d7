package backup

import (
	"archive/tar"
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNotesOfAPeerAreKeptUpToALimit(t *testing.T) {
	var part bytes.Buffer
	peer, merged := NewWriter(&part), NewWriter(io.Discard)
	for range maxSummaryItems {
		peer.AddWarning("%s", "100%")
		peer.AddMissing("theirs")
	}
	merged.AddWarning("mine")
	merged.AddMissing("mine")
	must(t, peer.Close(), merged.Append(&part))
	if s := merged.Summary; len(s.Notes) != maxSummaryItems || len(s.Missing) != maxSummaryItems || s.Notes[1] != "100%" {
		t.Errorf("got %d notes and %d gaps, want %d of each, unchanged", len(s.Notes), len(s.Missing), maxSummaryItems)
	}
}

// truncatingWriter truncates the file at path on each write, so the file shrinks while it is being saved.
type truncatingWriter struct {
	bytes.Buffer
	path string
}

func (w *truncatingWriter) Write(b []byte) (int, error) {
	_, _ = w.Buffer.Write(b)
	return len(b), os.Truncate(w.path, 0)
}

func TestFileThatShrinksIsSavedWithAWarning(t *testing.T) {
	from := makeDir(t, "log", strings.Repeat("x", 256<<10))
	out := &truncatingWriter{path: filepath.Join(from, "log")}
	w := NewWriter(out)
	must(t, w.AddTree(Tree{Dir: from}, SharedName("a", "shop")), w.AddTree(Tree{Dir: from + "/missing"}, SharedName("a", "blog")),
		w.Close())
	summary, err := Read(out, func(*tar.Header, io.Reader) error { return nil })
	if err != nil || len(summary.Notes) != 1 || !strings.Contains(summary.Notes[0], "shop/log changed") {
		t.Errorf("got %v, %v, want a whole snapshot with one warning", summary.Notes, err)
	}
}

func TestOnlySharedFoldersAreExtracted(t *testing.T) {
	for _, name := range []string{Configuration, "other/a/shop", SharedName("a", "shop"), SharedName("a", "../x")} {
		var file bytes.Buffer
		w := NewWriter(&file)
		must(t, w.AddBytes(name, nil), w.Close())
		_, err := Extract(&file, Destination{Dir: t.TempDir(), SeededFor: noSeeds})
		if err == nil || !strings.Contains(err.Error(), "is not a shared file") {
			t.Errorf("%s: got %v, want a refusal", name, err)
		}
	}
}
