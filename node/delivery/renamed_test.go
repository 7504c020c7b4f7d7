package delivery

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/store/spec"
)

// begun makes the folder of a release whose shared paths are links, as it is when its first worker starts.
func begun(t *testing.T, d *Delivery, former string, release int, paths ...string) sharer {
	t.Helper()
	app := deployed(spec.Bundle{Name: fmt.Sprintf("%016d%048d", release, 0), Project: "shop", SharedPaths: paths})
	s := sharer{dir: d.folder(app), root: d.shared(app), project: "shop", paths: paths}
	write(t, filepath.Join(s.dir, "db.json"), "0")
	if err := (&parcel{d: d, app: app}).link(s.dir, former, -1, -1); err != nil {
		t.Fatal(err)
	}
	return s
}

// save writes a file as many libraries do.
func save(t testing.TB, path, text string) {
	t.Helper()
	err := os.WriteFile(path+".tmp", []byte(text), 0o644)
	if err == nil {
		err = os.Rename(path+".tmp", path)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func reads(t *testing.T, want string, paths ...string) {
	t.Helper()
	for _, path := range paths {
		if got, err := os.ReadFile(path); err != nil || string(got) != want {
			t.Errorf("%s has %q, want %q; %v", path, got, want, err)
		}
	}
}

// TestSavedByARename has an app put files and folders in the place of their links: all releases find the newest, and what gave way is kept.
func TestSavedByARename(t *testing.T) {
	d := opened(t)
	first := begun(t, d, "", 1, "db.json", "uploads")
	db, uploads := filepath.Join(first.dir, "db.json"), filepath.Join(first.dir, "uploads")
	write(t, filepath.Join(uploads, "1.jpg"), "picture")
	save(t, db, "1")
	if err := first.bring("db.json", true); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Lstat(db); err != nil || !info.Mode().IsRegular() {
		t.Errorf("the only release that runs has its own file no more: %v, %v", info, err)
	}
	save(t, db, "2")
	second := begun(t, d, first.dir, 2, "db.json", "uploads")
	for _, alone := range []bool{true, false} {
		if err := first.bring("db.json", alone); err != nil {
			t.Fatal(err)
		}
		reads(t, "2", db, filepath.Join(second.dir, "db.json"))
	}
	save(t, filepath.Join(second.dir, "db.json"), "3")
	if err := second.bring("db.json", false); err != nil {
		t.Fatal(err)
	}
	reads(t, "3", db, filepath.Join(second.dir, "db.json")) // also after a rollback

	save(t, db, "late") // by a worker of the former release, a moment before the other one
	past := time.Now().Add(-time.Hour)
	if err := os.Chtimes(db, past, past); err != nil {
		t.Fatal(err)
	}
	if err := first.bring("db.json", false); err != nil {
		t.Fatal(err)
	}
	reads(t, "3", db)
	reads(t, "late", filepath.Join(first.root, "db.json"+older))

	if err := os.Remove(uploads); err != nil { // rm -r of what was a folder once
		t.Fatal(err)
	}
	write(t, filepath.Join(uploads, "2.jpg"), "another")
	if err := first.bring("uploads", true); err != nil {
		t.Fatal(err)
	}
	reads(t, "another", filepath.Join(second.dir, "uploads/2.jpg"), filepath.Join(uploads, "2.jpg"))
	reads(t, "picture", filepath.Join(first.root, "uploads"+older, "1.jpg"))
}

// TestFolderInAProject keeps data in sight when an app's workspace is deployed in place of its own folder, and the other way round.
func TestFolderInAProject(t *testing.T) {
	in := func(dir string) spec.App { return spec.App{Dir: path.Join(spec.InRelease, dir)} }
	for _, c := range []struct{ before, now, name, want string }{
		{"", "apps/api", "apps/api/uploads", "uploads"}, {"apps/api", "", "uploads", "apps/api/uploads"}, {"", "", "uploads", "uploads"}, {"a", "a", "a/b", "a/b"}, {"a", "b", "c", "c"},
	} {
		if got := formerName(in(c.before), in(c.now), c.name); got != c.want {
			t.Errorf("%+v: %s", c, got)
		}
	}
	d := opened(t)
	old := begun(t, d, "", 1, "uploads")
	write(t, filepath.Join(old.dir, "uploads/1.jpg"), "picture")
	if err := makeFolders(old.root, "apps/api", -1, -1); err != nil {
		t.Fatal(err)
	}
	next := t.TempDir()
	write(t, filepath.Join(next, "apps/api/server.js"), "x")
	s, err := openPlace(next, "apps/api/uploads", old.root, "apps/api/uploads")
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.follow(old.root, "apps/api/uploads", "uploads"), s.begin("", "apps/api/uploads", -1, -1), s.close()); err != nil {
		t.Fatal(err)
	}
	reads(t, "picture", filepath.Join(next, "apps/api/uploads/1.jpg"), filepath.Join(old.dir, "uploads/1.jpg"))
}

// TestDatabaseMovesWhole has a database of SQLite that a release has in its folder, with what is not in the main file yet, go to where it stays. Of a new path a name tells what it is.
func TestDatabaseMovesWhole(t *testing.T) {
	d := opened(t)
	old := t.TempDir()
	write(t, filepath.Join(old, "data/app.db"), "pages")
	write(t, filepath.Join(old, "data/app.db-wal"), "the newest rows")
	next := d.folder(deployed(spec.Bundle{Name: fmt.Sprintf("%016d%048d", 2, 0), Project: "shop", SharedPaths: []string{"data/app.db", ".tmp", ".env", "uploads", "later.sqlite"}}))
	write(t, filepath.Join(next, "data/app.db-shm"), "a developer's")
	s := begun(t, d, old, 2, "data/app.db", ".tmp", ".env", "uploads", "later.sqlite")
	reads(t, "the newest rows", filepath.Join(s.root, "data/app.db-wal"), filepath.Join(old, "data/app.db-wal"))
	reads(t, "pages", filepath.Join(s.dir, "data/app.db"), filepath.Join(old, "data/app.db"))
	if exists(filepath.Join(s.root, "data/app.db-shm")) {
		t.Error("a developer's file is beside the database")
	}
	for name, folder := range map[string]bool{".tmp": true, "uploads": true, ".env": false, "later.sqlite": false} {
		if info, err := os.Stat(filepath.Join(s.dir, name)); folder != (err == nil && info.IsDir()) {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}
	second := begun(t, d, s.dir, 3, "data/app.db")
	reads(t, "pages", filepath.Join(second.dir, "data/app.db"))
}

// TestUnfinishedAdoption begins where a crash has ended the first move of a folder to where it stays.
func TestUnfinishedAdoption(t *testing.T) {
	d := opened(t)
	old := t.TempDir()
	write(t, filepath.Join(old, "data/rows"), "all of them")
	root := d.shared(deployed(spec.Bundle{Project: "shop"}))
	kept := filepath.Join(root, "data")
	if err := os.MkdirAll(root, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(kept, kept); err != nil {
		t.Fatal(err)
	}
	reads(t, "all of them", filepath.Join(begun(t, d, old, 2, "data").dir, "data/rows"), filepath.Join(old, "data/rows"))
}

// TestSharedPathBehindALink moves nothing from where a link of the app leads.
func TestSharedPathBehindALink(t *testing.T) {
	d := opened(t)
	old, foreign := t.TempDir(), t.TempDir()
	write(t, filepath.Join(foreign, "keep"), "not the app's")
	if err := os.Symlink(foreign, filepath.Join(old, "cfg")); err != nil {
		t.Fatal(err)
	}
	s := begun(t, d, old, 2, "cfg/keep")
	reads(t, "not the app's", filepath.Join(foreign, "keep"))
	if got, err := os.ReadFile(filepath.Join(s.dir, "cfg/keep")); err == nil {
		t.Errorf("the app reads %q", got)
	}
}

// bringing is the environment variable by which this test is started as a process that brings files home until it is killed.
const bringing = "MESHNODE_TEST_BRING"

// TestKilledWhileFilesAreBrought kills the process at random moments while an app saves again and again. The app always finds what it has just written, and so does the next release.
func TestKilledWhileFilesAreBrought(t *testing.T) {
	if at := os.Getenv(bringing); at != "" {
		dir, root, _ := strings.Cut(at, "|")
		s := sharer{dir: dir, root: root}
		for i := 0; ; i++ {
			if err := s.bring("db.json", true); err != nil {
				t.Fatal(err)
			}
		}
	}
	d := opened(t)
	s := begun(t, d, "", 1, "db.json")
	db := filepath.Join(s.dir, "db.json")
	n := 0
	for range 20 {
		c := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		c.Env = append(os.Environ(), bringing+"="+s.dir+"|"+s.root)
		if err := c.Start(); err != nil {
			t.Fatal(err)
		}
		for end := time.Now().Add(60 * time.Millisecond); time.Now().Before(end); {
			n++
			save(t, db, strconv.Itoa(n))
			if got, err := os.ReadFile(db); err != nil || string(got) != strconv.Itoa(n) {
				t.Fatalf("the app reads %q, %v after it has written %d", got, err, n)
			}
		}
		_ = c.Process.Kill()
		_ = c.Wait()
		if err := s.bring("db.json", false); err != nil {
			t.Fatal(err)
		}
		reads(t, strconv.Itoa(n), db, filepath.Join(s.root, "db.json"))
	}
	t.Logf("%d times saved", n)
}

// TestLeftBehind keeps what an app has written into the folder of a release, when that is removed.
func TestLeftBehind(t *testing.T) {
	d := opened(t)
	r := packed(t, d, map[string]string{"server.js": "x", "public/a.css": "a"})
	app := deployed(spec.Bundle{Name: r.bundle.String(), Project: "shop"})
	c := &spec.Cluster{ID: "c", Apps: spec.NewApps(map[string]spec.App{"shop": deployed(spec.Bundle{Name: strings.Repeat("1", 64), Project: "shop"})})}
	for i := range 3 { // so many that served since
		past := deployed(spec.Bundle{Name: fmt.Sprintf("%016d%048d", i+2, 0), Project: "shop"})
		past.Release = uint64(i + 2)
		c.History = map[string][]spec.Past{"shop": append(c.History["shop"], spec.Past{App: past})}
	}
	app.Release = 1
	c.History["shop"] = append([]spec.Past{{App: app}}, c.History["shop"]...)
	dir := d.folder(app)
	if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(r.dir, dir); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, "uploads/1.jpg"), "picture")
	write(t, filepath.Join(dir, "logs/app.log"), "line")
	d.collector.collect(c)
	left := filepath.Join(d.o.Folder, leftFolder, "shop", filepath.Base(dir))
	reads(t, "picture", filepath.Join(left, "uploads/1.jpg"))
	if all, err := os.ReadDir(left); err != nil || len(all) != 1 || exists(dir) {
		t.Errorf("%v, %v; the folder is there: %t", all, err, exists(dir))
	}
}

// TestHandedOver gives files that an app wrote as root to the user that it runs as now, and no others.
func TestHandedOver(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root can give files to other users")
	}
	d := opened(t)
	s := begun(t, d, "", 1, "data")
	write(t, filepath.Join(s.root, "data/rows"), "x")
	write(t, filepath.Join(s.root, "data/theirs"), "x")
	foreign := filepath.Join(t.TempDir(), "own")
	write(t, foreign, "root's")
	if err := errors.Join(os.Lchown(filepath.Join(s.root, "data/theirs"), 40002, 40002), os.Symlink(foreign, filepath.Join(s.root, "data/link"))); err != nil {
		t.Fatal(err)
	}
	app := deployed(spec.Bundle{Name: strings.Repeat("2", 64), Project: "shop", SharedPaths: []string{"data"}})
	next := t.TempDir()
	if err := (&parcel{d: d, app: app}).link(next, s.dir, 40001, 40001); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]uint32{s.root: 40001, filepath.Join(s.root, "data"): 40001, filepath.Join(s.root, "data/rows"): 40001, filepath.Join(s.root, "data/theirs"): 40002, foreign: 0} {
		var st syscall.Stat_t
		if err := syscall.Lstat(path, &st); err != nil || st.Uid != want {
			t.Errorf("%s belongs to %d, want %d; %v", path, st.Uid, want, err)
		}
	}
}
