package doctor

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestDataScan(t *testing.T) {
	for _, c := range []struct {
		files, want string
		exact       bool
	}{
		{"prisma/dev.db .tmp/data.db notes.txt", ".tmp/data.db prisma/dev.db", true},
		{"deployed.db uploads/deployed.jpg uploads/.gitkeep", "", true},
		{"deployed.db deployed.db-wal", "deployed.db", true},
		{"public/uploads/a/1 public/uploads/a/2 public/uploads/b/3 z.db", "z.db public/uploads/", true},
		{"content/images/a.PNG content/images/b.png", "content/images/", true},
		{"node_modules/x/a.db .next/cache/a.webp tmp/uploads/1 cache.db", "", true},
		{"dist/logo.png src/upload/form.tsx", "", false},
		{"build/tmp/a.png build/tmp/adonis.db", "build/tmp/adonis.db", true},
		{".next/server/app/upload/a.html .next/standalone/.next/server/a.png .next/standalone/uploads/1", ".next/standalone/uploads/", true},
		{"uploads/1f3a", "uploads/", false},
	} {
		dir := t.TempDir()
		err := unix.Mkfifo(filepath.Join(dir, "pipe.db"), 0o600)
		for name := range strings.FieldsSeq(c.files) {
			path, content := filepath.Join(dir, name), map[string]string{".db": sqliteHeader}[filepath.Ext(name)]
			err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
		s := dataScan{exact: c.exact, isWritten: func(rel string, _ fs.DirEntry) bool {
			return !strings.Contains(rel, "deployed") || strings.HasSuffix(rel, "-wal")
		}}
		s.scanTree(t.Context(), dir, "")
		if got := strings.Join(append(s.databases, s.uploads...), " "); got != c.want {
			t.Errorf("%s: found %q, want %q", c.files, got, c.want)
		}
	}
}
