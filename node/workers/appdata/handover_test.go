package appdata

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fsnotify/fsnotify"

	"meshnode/node/portable/bundle"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// release is an unpacked folder, and the worker that runs in it.
type release struct {
	t      *testing.T
	d      *Store
	app    spec.App
	worker supervisor.Spec
}

// unpackShop unpacks a release of the app shop without starting it. files are pairs of name and contents.
func unpackShop(t *testing.T, d *Store, shared []string, files ...string) *release {
	t.Helper()
	texts := map[string]string{"unique": t.TempDir()}
	for pair := range slices.Chunk(files, 2) {
		texts[pair[0]] = pair[1]
	}
	name := packFiles(t, d, texts)
	app := deployedApp(spec.Bundle{Name: name.String(), Project: "shop", SharedPaths: shared})
	dir := d.ReleaseDir(app)
	_, err := d.Handovers.beginUnpacking(app.Name, dir)
	target := bundle.Target{Dir: dir, Owner: -1, Concurrency: 1, Manifest: d.ParallelPath(dir, ManifestsFolder)}
	if err = errors.Join(err, createSharedDir(d.SharedDir(app), -1, -1), d.chunks.Unpack(t.Context(), name, target)); err != nil {
		t.Fatal(err)
	}
	return &release{t: t, d: d, app: app, worker: supervisor.Spec{App: app.Name, Account: supervisor.Account{Files: d.Files(app)}}}
}

func (r *release) start() *release {
	r.t.Helper()
	if err := r.d.BeforeStart(r.worker); err != nil {
		r.t.Fatal(err)
	}
	return r
}

func (r *release) asApp(app string) *release {
	other := *r
	other.worker.App = app
	return &other
}

func (r *release) path(name string) string       { return filepath.Join(r.worker.Account.Files.Folder, name) }
func (r *release) sharedPath(name string) string { return filepath.Join(r.d.SharedDir(r.app), name) }

// save replaces a file by renaming a temporary file over it, as many libraries do.
func save(t *testing.T, path, text string) {
	t.Helper()
	write(t, path+".tmp", text)
	if err := os.Rename(path+".tmp", path); err != nil {
		t.Fatal(err)
	}
}

func expectText(t *testing.T, want string, paths ...string) {
	t.Helper()
	for _, path := range paths {
		if got, err := os.ReadFile(path); err != nil || string(got) != want {
			t.Errorf("%s has %q, want %q; %v", path, got, want, err)
		}
	}
}

// expectSetAside checks that exactly one warning names a displaced version of a shared path, and checks its contents.
func expectSetAside(t *testing.T, d *Store, name, want string) {
	t.Helper()
	warnings := d.Warnings()
	if len(warnings) != 1 {
		t.Fatalf("the warnings are %v", warnings)
	}
	_, path, _ := strings.Cut(warnings[0].What, "replaced one is ")
	expectText(t, want, filepath.Join(path, name))
}

// openUnwatched returns a store whose file watcher is closed, so shared paths are synced only when workers start and exit.
func openUnwatched(t *testing.T) *Store {
	t.Helper()
	d := openStore(t)
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
	return d
}

func TestNextReleaseReadsTheLastSave(t *testing.T) {
	d, shared := openUnwatched(t), []string{"db.json"}
	first, second := unpackShop(t, d, shared, "db.json", "seed").start(), unpackShop(t, d, shared, "db.json", "another seed")
	expectText(t, "seed", first.path("db.json"))
	save(t, first.path("db.json"), "restored from a backup")
	if err := os.Chtimes(first.path("db.json"), time.Time{}, time.Unix(1, 0)); err != nil {
		t.Fatal(err)
	}
	expectText(t, "restored from a backup", second.start().path("db.json"))
	save(t, second.path("db.json"), "2")
	expectText(t, "2", first.start().path("db.json"))
	save(t, first.path("db.json"), "3")
	d.AfterExit(first.worker)
	expectText(t, "3", first.sharedPath("db.json"))
	save(t, first.sharedPath("db.json"), "the operator's")
	expectText(t, "the operator's", first.start().path("db.json"))
	if warnings := d.Warnings(); len(warnings) > 0 {
		t.Error(warnings)
	}
}

func TestDeletedFileStaysDeleted(t *testing.T) {
	d, shared := openUnwatched(t), []string{"db.json"}
	first := unpackShop(t, d, shared).start()
	write(t, first.path("db.json"), "1")
	if err := os.Remove(first.path("db.json")); err != nil {
		t.Fatal(err)
	}
	d.AfterExit(first.worker)
	if _, err := os.Stat(unpackShop(t, d, shared).start().path("db.json")); !errors.Is(err, os.ErrNotExist) {
		t.Error("it is back: ", err)
	}
	expectText(t, "1", first.sharedPath("db.json.older"))
	write(t, first.sharedPath("db.json"), "2")
	if err := os.Remove(first.path("db.json")); err != nil { // not deleted by the app, which runs in another release
		t.Fatal(err)
	}
	expectText(t, "2", first.start().path("db.json"))
}

func TestHomeFollowsEachSave(t *testing.T) {
	r := unpackShop(t, openStore(t), []string{"db.json"}).start()
	watcher, err := fsnotify.NewWatcher()
	if err == nil {
		defer watcher.Close()
		err = watcher.Add(r.sharedPath(""))
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"1", "2"} {
		save(t, r.path("db.json"), text)
		for got := []byte(nil); string(got) != text; got, _ = os.ReadFile(r.sharedPath("db.json")) {
			select {
			case <-watcher.Events:
			case <-time.After(time.Minute):
				t.Fatalf("the home has %q after the save of %q", got, text)
			}
		}
	}
}

func TestTwoVersionsAreBothKept(t *testing.T) {
	d, shared := openUnwatched(t), []string{"db.json"}
	web, step := unpackShop(t, d, shared).start(), unpackShop(t, d, shared).asApp("migrate").start()
	save(t, web.path("db.json"), "confirmed orders")
	save(t, step.path("db.json"), "the step's")
	d.AfterExit(step.worker)
	expectText(t, "confirmed orders", web.path("db.json"), step.path("db.json"))
	expectSetAside(t, d, "", "the step's")
}

func TestReplacedFolder(t *testing.T) {
	d := openStore(t)
	first := unpackShop(t, d, []string{"uploads"}).start()
	write(t, first.path("uploads/1.jpg"), "picture")
	if err := os.Remove(first.path("uploads")); err != nil {
		t.Fatal(err)
	}
	write(t, first.path("uploads/2.jpg"), "another")
	expectText(t, "another", unpackShop(t, d, []string{"uploads"}).start().path("uploads/2.jpg"), first.path("uploads/2.jpg"))
	expectSetAside(t, d, "1.jpg", "picture")
}

func TestFirstSharingUnderARunningApp(t *testing.T) {
	d := openStore(t)
	old := unpackShop(t, d, nil).start()
	write(t, old.path("uploads/1.jpg"), "picture")
	write(t, old.path("data/app.db"), "pages")
	write(t, old.path("data/app.db-wal"), "rows")
	wal, err := os.OpenFile(old.path("data/app.db-wal"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer wal.Close()
	next := unpackShop(t, d, []string{"uploads", "data/app.db", "fresh", "none/yet", "later.db", ".tmp", ".env"},
		"uploads/.keep", "", "fresh/first", "came with it", "data/app.db", "a developer's", "data/app.db-shm", "a developer's")
	next.worker.Restart.Off = true
	next.configure().asApp("migrate").start()
	if _, err := wal.WriteString(", more"); err != nil {
		t.Fatal(err)
	}
	write(t, old.path("uploads/2.jpg"), "another")
	write(t, next.path("later.db"), "made by the app")
	for name, want := range map[string]string{"uploads/1.jpg": "picture", "uploads/2.jpg": "another", "data/app.db": "pages",
		"fresh/first": "came with it", "later.db": "made by the app"} {
		expectText(t, want, next.path(name), next.sharedPath(name))
	}
	expectText(t, "rows, more", next.sharedPath("data/app.db-wal"))
	if pathExists(next.sharedPath("data/app.db-shm")) {
		t.Error("a developer's file is beside the database")
	}
	for name, folder := range map[string]bool{".tmp": true, "none/yet": true, ".env": false} {
		if info, err := os.Stat(next.path(name)); folder != (err == nil && info.IsDir()) {
			t.Errorf("%s: %v, %v", name, info, err)
		}
	}
}

func TestRefusedFirstSharing(t *testing.T) {
	d := openUnwatched(t)
	old := unpackShop(t, d, nil).start()
	save(t, old.path("db.json"), "monday")
	write(t, unpackShop(t, d, []string{"later.json"}).start().path("later.json"), "[]")
	save(t, old.start().path("later.json"), "it did not exist at the refusal")
	unpackShop(t, d, []string{"db.json"}).start()
	if !d.CheckOverlap(old.app).ChangesFolder {
		t.Error("the former release would start beside the refused one")
	}
	save(t, old.start().path("db.json"), "tuesday")
	expectText(t, "tuesday", unpackShop(t, d, []string{"db.json"}).asApp("migrate").start().path("db.json"))
	expectText(t, "it did not exist at the refusal", unpackShop(t, d, []string{"later.json"}).start().path("later.json"))
}

func TestWiderAndNarrowerPaths(t *testing.T) {
	d := openUnwatched(t)
	narrow := unpackShop(t, d, []string{"data/db.json"}, "data/schema.sql", "tables").start()
	save(t, narrow.path("data/db.json"), "1")
	write(t, narrow.path("data/photos/1.jpg"), "picture")
	wide := unpackShop(t, d, []string{"data"}, "data/schema.sql", "tables").start()
	for name, want := range map[string]string{"db.json": "1", "photos/1.jpg": "picture", "schema.sql": "tables"} {
		expectText(t, want, wide.path("data/"+name), narrow.path("data/"+name))
	}
	save(t, narrow.start().path("data/db.json"), "2") // rollback from the wide release
	again := unpackShop(t, d, []string{"data/db.json"}).start()
	expectText(t, "2", again.path("data/db.json"))
	save(t, again.path("data/db.json"), "3")
	expectText(t, "seed", unpackShop(t, d, nil, "data/db.json", "seed").start().path("data/db.json"))
	expectText(t, "3", unpackShop(t, d, []string{"data"}).start().path("data/db.json"))
	if warnings := d.Warnings(); len(warnings) > 0 {
		t.Error(warnings)
	}
}

func TestWrittenWhileNotShared(t *testing.T) {
	d := openUnwatched(t)
	write(t, unpackShop(t, d, []string{"db.json"}).start().path("db.json"), "shared")
	write(t, unpackShop(t, d, nil).start().path("db.json"), "not shared")
	expectText(t, "shared", unpackShop(t, d, []string{"db.json"}).start().path("db.json"))
	expectSetAside(t, d, "", "not shared")
}

// configure makes r's app the only app in the cluster configuration.
func (r *release) configure() *release {
	r.d.opts.Config = func() *spec.Cluster { return &spec.Cluster{Apps: spec.NewApps(map[string]spec.App{"shop": r.app})} }
	return r
}

func TestRefusedSuccessorIsNotTheLastRelease(t *testing.T) {
	for _, adopted := range []bool{false, true} {
		d := openUnwatched(t)
		serving := unpackShop(t, d, nil).start()
		if adopted { // from an old version that reports only the working directory
			d.AfterExit(serving.worker)
			d.Adopted(supervisor.Spec{App: "shop", Dir: serving.path("")})
		}
		write(t, serving.path("uploads/1.jpg"), "picture")
		d.AfterExit(unpackShop(t, d, nil).start().worker)
		expectText(t, "picture", unpackShop(t, d, []string{"uploads"}).start().path("uploads/1.jpg"))
	}
}

func TestStepStartsBeforeTheAppThatHasTheData(t *testing.T) {
	d := openUnwatched(t)
	write(t, unpackShop(t, d, []string{"data/uploads"}).start().path("data/app.db"), "rows")
	wide := unpackShop(t, d, []string{"data"}).configure()
	expectText(t, "rows", wide.asApp("migrate").start().path("data/app.db"))
	write(t, wide.path("data/app.db"), "migrated")
	expectText(t, "migrated", wide.start().path("data/app.db"))
}

func TestAppsInFoldersOfTheirOwnKeepTheirFiles(t *testing.T) {
	d, shared := openUnwatched(t), []string{"api/db.json", "admin/db.json"}
	for round := range 2 {
		r := unpackShop(t, d, shared)
		for _, app := range []string{"api", "admin"} {
			one := r.asApp(app)
			one.worker.Account.Files.AppDir = app
			if one.start(); round == 0 {
				save(t, one.path(app+"/db.json"), app)
			}
			expectText(t, app, one.path(app+"/db.json"))
		}
		expectText(t, "api", r.path("api/db.json"))
	}
}

func TestDatabaseThatIsSavedByARenameStopsFirst(t *testing.T) {
	d := openUnwatched(t)
	r := unpackShop(t, d, []string{"app.db"}).start()
	save(t, r.path("app.db"), "SQLite format 3\x00")
	d.AfterExit(r.worker)
	if !d.CheckOverlap(r.app).StopsFirst {
		t.Error("it would start beside its predecessor")
	}
}

func TestFormerReleaseStartsOnAFullDisk(t *testing.T) {
	d, shared := openUnwatched(t), []string{"uploads"}
	stable := unpackShop(t, d, shared).start()
	unpackShop(t, d, shared).start()
	if err := os.RemoveAll(filepath.Join(d.opts.Folder, usageFolder)); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(d.opts.Folder, usageFolder), "nothing can be saved below a file")
	stable.start()
}

func TestAppMovesWithinItsProject(t *testing.T) {
	d := openUnwatched(t)
	alone := unpackShop(t, d, []string{"db.json"}).start()
	workspace := unpackShop(t, d, []string{"apps/api/db.json"})
	workspace.worker.Account.Files.AppDir = "apps/api"
	for _, text := range []string{"1", "after a refusal"} {
		save(t, alone.start().path("db.json"), text)
		expectText(t, text, workspace.start().path("apps/api/db.json"))
	}
	save(t, workspace.path("apps/api/db.json"), "back")
	expectText(t, "back", unpackShop(t, d, []string{"db.json"}).start().path("db.json"))
}

func TestFolderOfAnOlderVersion(t *testing.T) {
	d := openUnwatched(t)
	old := deployedApp(spec.Bundle{Name: strings.Repeat("1", 64), Project: "shop", SharedPaths: []string{"db.json"}})
	write(t, filepath.Join(d.SharedDir(old), "db.json"), "250 ms ago")
	write(t, filepath.Join(d.ReleaseDir(old), "db.json"), "now")
	d.opts.Config = func() *spec.Cluster { return &spec.Cluster{Apps: spec.NewApps(map[string]spec.App{"shop": old})} }
	expectText(t, "now", unpackShop(t, d, []string{"db.json"}).start().path("db.json"))
}

func TestWhichAppsStopFirst(t *testing.T) {
	for name, want := range map[string]bool{"db.json": true, "later.json": true, "nedb.db": true, "app.db": false, ".env": false,
		"uploads": false} {
		d, files := openStore(t), []string{"db.json", "{}", "nedb.db", "{}", "app.db", "SQLite format 3\x00", ".env", "A=b"}
		first := unpackShop(t, d, []string{name}, files...).start()
		reload, deploy := d.CheckOverlap(first.app), d.CheckOverlap(unpackShop(t, d, []string{name}).app)
		if reload != (Overlap{StopsFirst: want}) || deploy != (Overlap{StopsFirst: want, ChangesFolder: want}) {
			t.Errorf("%s: a reload has %+v, and a deploy %+v", name, reload, deploy)
		}
	}
}

func TestLinksOfTheAppMoveNothing(t *testing.T) {
	d, foreign := openStore(t), t.TempDir()
	write(t, filepath.Join(foreign, "keep"), "not the app's")
	if err := os.Symlink(foreign, unpackShop(t, d, nil).start().path("cfg")); err != nil {
		t.Fatal(err)
	}
	next := unpackShop(t, d, []string{"cfg/keep"}, "cfg/keep", "came with it").start()
	expectText(t, "came with it", next.path("cfg/keep"))
	if os.Getuid() == 0 {
		write(t, filepath.Join(foreign, "deep"), "root's")
		if err := errors.Join(os.Symlink(foreign, next.sharedPath("data")), os.Lchown(next.sharedPath("data"), 40001, 40001)); err != nil {
			t.Fatal(err)
		}
		worker, st := unpackShop(t, d, []string{"data/deep"}).worker, syscall.Stat_t{}
		worker.Account.User = "nobody"
		if err := d.BeforeStart(worker); !errors.Is(err, os.ErrPermission) {
			t.Error(err)
		}
		if err := errors.Join(syscall.Stat(filepath.Join(foreign, "deep"), &st), os.Remove(filepath.Join(foreign, "deep"))); st.Uid != 0 {
			t.Errorf("a file of root belongs to %d: %v", st.Uid, err)
		}
	}
	if all, err := os.ReadDir(foreign); err != nil || len(all) != 1 || all[0].Type() != 0 {
		t.Errorf("%v, %v", all, err)
	}
}

func TestFilesOfRootGoToTheNewUser(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root can give files to other users")
	}
	d, foreign := openStore(t), filepath.Join(t.TempDir(), "own")
	old := unpackShop(t, d, []string{"data"}, "data/rows", "x", "data/theirs", "x").start()
	write(t, foreign, "root's")
	next := unpackShop(t, d, []string{"data"})
	next.worker.Account.User = "nobody"
	user, _, err := supervisor.LookupOwner(next.worker.Account)
	if err = errors.Join(err, os.Lchown(old.sharedPath("data/theirs"), 40002, 40002),
		os.Symlink(foreign, old.sharedPath("data/link"))); err != nil {
		t.Fatal(err)
	}
	next.start()
	for path, want := range map[string]int{old.sharedPath("data"): user, old.sharedPath("data/rows"): user,
		old.sharedPath("data/theirs"): 40002, foreign: 0} {
		var st syscall.Stat_t
		if err := syscall.Lstat(path, &st); err != nil || int(st.Uid) != want {
			t.Errorf("%s belongs to %d, want %d; %v", path, st.Uid, want, err)
		}
	}
}

// An app always reads back its last save, even if the node is killed at random moments while it syncs shared paths.
func TestKilledDuringHandOvers(t *testing.T) {
	const variable = "MESHNODE_TEST_FOLDER"
	d := openUnwatched(t)
	if folder := os.Getenv(variable); folder != "" {
		d.opts.Folder = filepath.Dir(filepath.Dir(filepath.Dir(folder)))
		for fmt.Fprintln(os.Stdout, "ready"); ; {
			d.AfterExit(supervisor.Spec{Account: supervisor.Account{Files: supervisor.Files{Folder: folder}}})
		}
	}
	r, saves := unpackShop(t, d, []string{"db.json"}).start(), 0
	for range 10 {
		node := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		node.Env = append(os.Environ(), variable+"="+r.path(""), "TMPDIR="+t.TempDir())
		out, err := node.StdoutPipe()
		if err = errors.Join(err, node.Start()); err != nil {
			t.Fatal(err)
		}
		_, _ = out.Read(make([]byte, 1)) // wait until the child is ready
		for range 200 {
			saves++
			save(t, r.path("db.json"), strconv.Itoa(saves))
			expectText(t, strconv.Itoa(saves), r.path("db.json"))
		}
		_, _ = node.Process.Kill(), node.Wait()
		d.AfterExit(r.worker)
		expectText(t, strconv.Itoa(saves), r.path("db.json"), r.sharedPath("db.json"))
	}
}

// Rotating a log renames only the link, so the shared folder holds the only copy of the old lines.
func TestMirrorKeepsTheVersionBehindTheLink(t *testing.T) {
	d := openUnwatched(t)
	r := unpackShop(t, d, []string{"events.log"}, "events.log", "old lines").start()
	for _, text := range []string{"new lines", "newer lines"} {
		if err := os.Rename(r.path("events.log"), r.path("events.log."+text)); err != nil {
			t.Fatal(err)
		}
		write(t, r.path("events.log"), text)
		d.Handovers.mirrorProject(d.Handovers.usages["shop"])
		expectText(t, text, r.sharedPath("events.log"))
		expectText(t, "old lines", r.sharedPath("events.log.older"))
	}
}

func TestDeletedFileStaysDeletedBesideAnotherApp(t *testing.T) {
	d := openUnwatched(t)
	unpackShop(t, d, []string{"uploads"}).asApp("mailer").start()
	first := unpackShop(t, d, []string{"db.json"}, "db.json", "1").start()
	if err := os.Remove(first.path("db.json")); err != nil {
		t.Fatal(err)
	}
	d.AfterExit(first.worker)
	if _, err := os.Stat(unpackShop(t, d, []string{"db.json"}).start().path("db.json")); !errors.Is(err, os.ErrNotExist) {
		t.Error("it is back: ", err)
	}
}
