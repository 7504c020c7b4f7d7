package logs

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestFilesOfAFormerRunCountAndGoOldestFirst(t *testing.T) {
	b, _ := openBook(t)
	dir, custom := b.appDir("a"), t.TempDir()
	stamp := func(hour int) string { return time.Date(2020, 1, 1, hour, 0, 0, 0, time.UTC).Format(archiveTime) }
	oldestFirst := []string{
		filepath.Join(dir, "1-err-"+stamp(1)+".log.gz"), filepath.Join(custom, "c-"+stamp(2)+".txt.gz"),
		filepath.Join(dir, "0-out-"+stamp(3)+".log"), filepath.Join(custom, "c-"+stamp(4)+".txt"), filepath.Join(dir, "all-out.log"),
	}
	foreign := []string{filepath.Join(dir, "x-out.log"), filepath.Join(dir, "0-out.txt"), filepath.Join(custom, "c-backup.txt"),
		filepath.Join(custom, "d-"+stamp(0)+".txt")}
	halfDone := filepath.Join(dir, "0-out.log.gz.tmp")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	all := slices.Concat(oldestFirst, foreign, []string{halfDone})
	for _, path := range all {
		if err := os.WriteFile(path, []byte(strings.Repeat("x", 10)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	a := b.app("a")
	a.findCustom(filepath.Join(custom, "c.txt"))
	for i, path := range oldestFirst {
		if got, want := b.Size("a"), int64(10*(len(oldestFirst)-i)); got != want {
			t.Errorf("got %d bytes, want %d", got, want)
		}
		if e := a.entries[path]; e == nil || e.gz != strings.HasSuffix(path, ".gz") || e.old != (i < 4) {
			t.Fatalf("%s: got entry %+v", path, e)
		}
		a.removeOldest("")
	}
	a.wipe()
	left := slices.DeleteFunc(all, func(path string) bool { _, err := os.Stat(path); return err != nil })
	if !slices.Equal(left, foreign) {
		t.Errorf("got %v left, want %v", left, foreign)
	}
}

func TestFilesBeingWrittenLeaveHalfOfTheCap(t *testing.T) {
	for _, c := range []struct{ fileBytes, capBytes, share, want int64 }{
		{50 << 20, 1 << 30, 0, 50 << 20}, {50 << 20, 8 << 20, 0, 2 << 20}, {50 << 20, 8 << 20, 4 << 20, 1 << 20},
		{50 << 20, 8 << 20, 16 << 20, 2 << 20}, {50 << 20, 8 << 20, 1, minFileBytes},
	} {
		a := &app{policy: Policy{FileBytes: c.fileBytes, CapBytes: c.capBytes}, share: c.share, files: map[string]*file{"a": nil, "b": nil}}
		if got := a.limit(); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}
