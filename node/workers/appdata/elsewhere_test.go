package appdata

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestFindWrite(t *testing.T) {
	since := time.Now().Add(time.Hour) // the folders are older
	user, group := uint32(os.Getuid()), uint32(os.Getgid())
	owner := Writer{User: user, Since: since}
	member := Writer{User: user + 1, Groups: []uint32{group}, Since: since}
	stranger := Writer{User: user + 1, Since: since}
	before, after := since.Add(-time.Second), since.Add(time.Second)

	for name, c := range map[string]struct {
		writer   Writer
		path     string
		mode     fs.FileMode
		modified time.Time
		isFound  bool
	}{
		"its own file":             {owner, "srv/a/b/photo", 0o600, after, true},
		"a file that it has read":  {owner, "srv/a/b/photo", 0o600, before, false},
		"another user's file":      {stranger, "srv/photo", 0o664, after, false},
		"its group's file":         {member, "srv/photo", 0o664, after, true},
		"a file its group reads":   {member, "srv/photo", 0o644, after, false},
		"everybody's file":         {stranger, "srv/photo", 0o666, after, true},
		"a file of the node":       {owner, "node/raft/log", 0o600, after, false},
		"a file in a skipped tree": {owner, "nfs/photo", 0o600, after, false},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			path := filepath.Join(root, c.path)
			err := errors.Join(
				os.MkdirAll(filepath.Join(root, "node/run"), 0o755),
				os.MkdirAll(filepath.Dir(path), 0o755),
				os.WriteFile(path, nil, c.mode),
				os.Chmod(path, c.mode),
				os.Chtimes(path, after, c.modified),
			)
			if err != nil {
				t.Fatal(err)
			}

			got := c.writer.FindWrite([]string{root}, []string{filepath.Join(root, "nfs")}, MaxSearchedEntries)
			if (got == path) != c.isFound || (got == "") == c.isFound {
				t.Errorf("found %q", got)
			}
		})
	}
}

func TestSearchThatGivesUpCountsAsAWrite(t *testing.T) {
	root := t.TempDir()
	err := os.MkdirAll(filepath.Join(root, "a/b/c"), 0o755)
	if err != nil {
		t.Fatal(err)
	}

	writer := Writer{Since: time.Now().Add(time.Hour)}
	for limit, isFound := range map[int]bool{2: true, 10: false} {
		if got := writer.FindWrite([]string{root}, nil, limit); (got != "") != isFound {
			t.Errorf("with a limit of %d: found %q", limit, got)
		}
	}
}
