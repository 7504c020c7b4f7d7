package backup

import (
	"archive/tar"
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// makeDir creates a temporary folder from pairs of file name and contents.
func makeDir(t *testing.T, files ...string) string {
	t.Helper()
	dir := t.TempDir()
	for pair := range slices.Chunk(files, 2) {
		path := filepath.Join(dir, pair[0])
		must(t, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(pair[1]), 0o640))
	}
	return dir
}

func snapshotOf(t *testing.T, dir string) []byte {
	t.Helper()
	var out bytes.Buffer
	w := NewWriter(&out)
	must(t, w.AddTree(Tree{Dir: dir}, SharedName("web-1", "shop")), w.Close())
	if len(w.Summary.Notes) > 0 {
		t.Error(w.Summary.Notes)
	}
	return out.Bytes()
}

func expectFile(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); string(got) != want || err != nil {
		t.Errorf("%s has %q, want %q: %v", path, got, want, err)
	}
}

func TestFilesComeBackAsTheyWere(t *testing.T) {
	odd := "uploads/" + strings.Repeat("long ", 40) + "\xff\nü"
	from, to := makeDir(t, "db.json", "{}", odd, "picture"), t.TempDir()
	must(t, os.Symlink("../../passwd", filepath.Join(from, "link")), os.Mkdir(filepath.Join(from, "empty"), 0o750))
	_, err := Extract(bytes.NewReader(snapshotOf(t, from)), Destination{Dir: to, SeededFor: noSeeds})
	must(t, err)
	expectFile(t, filepath.Join(to, "shop", odd), "picture")
	for _, name := range []string{"db.json", "link", "empty"} {
		original, _ := os.Lstat(filepath.Join(from, name))
		restored, err := os.Lstat(filepath.Join(to, "shop", name))
		if err != nil || restored.Mode() != original.Mode() ||
			(restored.Mode().IsRegular() && restored.ModTime().Unix() != original.ModTime().Unix()) {
			t.Errorf("%s was %v and is %v: %v", name, original, restored, err)
		}
	}
}

// A snapshot that is truncated at any length or has any byte changed is refused, unless the byte is only padding.
func TestDamageIsFound(t *testing.T) {
	whole := snapshotOf(t, makeDir(t, "db.json", "orders"))
	content := func(b []byte) (text string, err error) {
		summary, err := Read(bytes.NewReader(b), func(h *tar.Header, body io.Reader) error {
			data, err := io.ReadAll(body)
			text += fmt.Sprint(h.Name, h.Mode, h.Uid, h.ModTime, string(data))
			return err
		})
		return text + fmt.Sprint(summary), err
	}
	want, err := content(whole)
	must(t, err)
	for i := range len(bytes.TrimRight(whole, "\x00")) {
		altered := bytes.Clone(whole)
		altered[i] ^= 1
		if got, err := content(altered); err == nil && got != want {
			t.Fatalf("a change of byte %d gives %s", i, got)
		}
		if _, err := content(whole[:i]); !errors.Is(err, ErrDamaged) {
			t.Fatalf("the first %d bytes: %v", i, err)
		}
	}
	to := t.TempDir()
	_, err = Extract(bytes.NewReader(whole[:len(whole)-2048]), Destination{Dir: to, SeededFor: noSeeds})
	if left, _ := os.ReadDir(to); !errors.Is(err, ErrDamaged) || len(left) > 0 {
		t.Errorf("%v, and %v are left", err, left)
	}
}

// The writer moves amounts between the rows of a table of 2 MB, so their sum is 0 at every moment.
const sqliteWriter = `import random, sqlite3, sys
db = sqlite3.connect(sys.argv[1], timeout=60)
db.executescript(f"""pragma journal_mode = {sys.argv[2]}; pragma synchronous = off; pragma wal_autocheckpoint = 10;
  create table accounts (amount, padding);""")
db.executemany("insert into accounts values (0, zeroblob(2000))", [()] * 1000)
db.commit()
print(flush=True)
while True:
    for change in (1, -1):
        db.execute("update accounts set amount = amount + ? where rowid = ?", (change, random.randint(1, 1000)))
    db.commit()`

const sqliteCheck = `import sqlite3, sys
for path in sys.argv[1:]:
    db = sqlite3.connect(path)
    print(*db.execute("pragma integrity_check").fetchone(), *db.execute("select sum(amount) from accounts").fetchone())`

func TestDatabaseInUseIsSavedWhole(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes seconds of CPU time")
	}
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3 for SQLite")
	}
	for _, mode := range []string{"wal", "delete"} {
		from, copies := t.TempDir(), []string{"-c", sqliteCheck}
		writer := exec.CommandContext(t.Context(), "python3", "-c", sqliteWriter, filepath.Join(from, "app.db"), mode)
		out, err := writer.StdoutPipe()
		must(t, err, writer.Start())
		_, err = bufio.NewReader(out).ReadString('\n')
		must(t, err)
		for range 10 {
			var snapshot bytes.Buffer
			w, to := NewWriter(&snapshot), t.TempDir()
			must(t, w.AddTree(Tree{Dir: from}, SharedName("web-1", "shop")), w.Close())
			_, err = Extract(&snapshot, Destination{Dir: to, SeededFor: noSeeds})
			must(t, err)
			copies = append(copies, filepath.Join(to, "shop/app.db"))
		}
		_, _ = writer.Process.Kill(), writer.Wait()
		if got,
			err := exec.CommandContext(t.Context(), "python3", copies...).CombinedOutput(); string(got) != strings.Repeat("ok 0\n", 10) {
			t.Errorf("%s: %v\n%s", mode, err, got)
		}
	}
}

// impatientWriter has no busy timeout, as node:sqlite by default. It ends at the first write that fails, or with its input.
const impatientWriter = `import select, sqlite3, sys
db = sqlite3.connect(sys.argv[1], timeout=0, isolation_level=None)
db.executescript(f"""pragma journal_mode = {sys.argv[2]}; pragma synchronous = off;
  create table accounts (amount, padding); insert into accounts values (0, zeroblob(8e6))""")
print(flush=True)
while not select.select([sys.stdin], [], [], 0.02)[0]:
    db.execute("insert into accounts values (1, zeroblob(3000)), (-1, null)")`

// folderSink writes the files of a copy into a folder.
type folderSink string

func (folderSink) Keep(*tar.Header) bool { return false }
func (folderSink) KeepFormer(string)     {}

func (s folderSink) Add(h *tar.Header, body io.Reader) error {
	if h.Typeflag != tar.TypeReg {
		return nil
	}
	data, err := io.ReadAll(body)
	return errors.Join(err, os.WriteFile(filepath.Join(string(s), filepath.Base(h.Name)), data, 0o600))
}

// Copies are made each hour without being asked for, so they must fail no write.
func TestCopyOfADatabaseFailsNoWrite(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3 for SQLite")
	}
	for _, mode := range []string{"wal", "delete"} {
		from, copies := t.TempDir(), []string{"-c", sqliteCheck}
		var said bytes.Buffer
		writer := exec.CommandContext(t.Context(), "python3", "-c", impatientWriter, filepath.Join(from, "app.db"), mode)
		writer.Stderr = &said
		in, inErr := writer.StdinPipe()
		out, err := writer.StdoutPipe()
		must(t, inErr, err, writer.Start())
		_, err = bufio.NewReader(out).ReadString('\n')
		must(t, err)
		for range 10 {
			to := t.TempDir()
			must(t, NewSinkWriter(folderSink(to)).AddTree(Tree{Dir: from}, SharedName("web-1", "shop")))
			copies = append(copies, filepath.Join(to, "app.db"))
		}
		if err := errors.Join(in.Close(), writer.Wait()); err != nil {
			t.Errorf("%s: %v: %s", mode, err, &said)
		}
		got, err := exec.CommandContext(t.Context(), "python3", copies...).CombinedOutput()
		if string(got) != strings.Repeat("ok 0\n", 10) {
			t.Errorf("%s: %v\n%s", mode, err, got)
		}
	}
}

// A locked database is listed as missing, both in a peer's snapshot and in the merged one.
func TestDatabaseThatStaysLockedIsMissing(t *testing.T) {
	from := makeDir(t, "app.db", "SQLite format 3\x00")
	db, err := os.OpenFile(filepath.Join(from, "app.db"), os.O_RDWR, 0)
	must(t, err, lockRange(db, unix.F_WRLCK, sharedFirst, sharedSize))
	defer db.Close()
	synctest.Test(t, func(t *testing.T) {
		var part bytes.Buffer
		peer, merged := NewWriter(&part), NewWriter(io.Discard)
		must(t, peer.AddTree(Tree{Dir: from}, SharedName("web-1", "shop")), peer.Close(), merged.Append(&part))
		for _, w := range []*Writer{peer, merged} {
			if missing := w.Summary.Missing; len(missing) != 1 || !strings.Contains(missing[0], "shared/web-1/shop/app.db") {
				t.Errorf("missing are %q", missing)
			}
		}
	})
}
