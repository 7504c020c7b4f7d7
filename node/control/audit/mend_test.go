package audit

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestMendWritesOnlyAfterAFailure(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	l := New(filepath.Join(dir, "audit.log"))
	defer l.Close()
	if l.Append([]byte("lost")) == nil {
		t.Fatal("a line is written without its folder")
	}
	l.Mend([]byte("too early"))
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	l.Mend([]byte("one is missing"))
	l.Mend([]byte("needless"))
	if lost, err := l.Failed(); lost != 1 || err != nil {
		t.Errorf("got %d lost lines and %v, want 1 and no error", lost, err)
	}
	if got := lines(t, l, 10); !slices.Equal(got, []string{"one is missing"}) {
		t.Errorf("got %q, want only the note", got)
	}
}
