package appdata

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/node/portable/api"
)

const sqliteHeader = "SQLite format 3\x00"

func (r *release) exit() { r.d.AfterExit(r.worker) }

// expect checks pairs of name and contents as the release's workers see them. Empty contents stand for no file.
func (r *release) expect(files ...string) {
	r.t.Helper()
	for pair := range slices.Chunk(files, 2) {
		if pair[1] != "" {
			expectText(r.t, pair[1], r.path(pair[0]))
		} else if pathExists(r.path(pair[0])) {
			r.t.Errorf("%s exists", pair[0])
		}
	}
}

func (r *release) write(files ...string) *release {
	r.t.Helper()
	for pair := range slices.Chunk(files, 2) {
		write(r.t, r.path(pair[0]), pair[1])
	}
	return r
}

// expectNote checks that the deploy is told text, followed by the path of a file with the other version.
func (r *release) expectNote(text, otherVersion string) {
	r.t.Helper()
	notes := r.d.ListNotes(r.path(""))
	_, rest, found := strings.Cut(strings.Join(notes, "\n"), text)
	if !found {
		r.t.Fatalf("the notes %q lack %q", notes, text)
	}
	path, _, _ := strings.Cut(rest, "\n")
	if otherVersion != "" {
		expectText(r.t, otherVersion, path)
	}
}

func TestUndeclaredDataOutlastsDeployAndRollback(t *testing.T) {
	d := openUnwatched(t)
	first := unpackShop(t, d, nil, "public/app.js", "old", "db.json", "seed").start()
	first.write("public/uploads/a", "a", "app.log", "line")
	save(t, first.path("db.json"), "1")
	second := unpackShop(t, d, nil, "public/app.js", "new", "db.json", "seed").start()
	first.write("public/uploads/b", "b", "orders/1", "late")
	second.write("orders/2", "early").expect("public/uploads/b", "b")
	first.exit()
	second.expect("public/app.js", "new", "public/uploads/a", "a", "db.json", "1", "orders/1", "late", "orders/2", "early",
		"app.log", "line")
	save(t, second.path("db.json"), "2")
	second.write("key", "k").exit()
	first.start().expect("public/app.js", "old", "db.json", "2", "orders/2", "early", "key", "k")
	if len(d.Warnings())+len(d.ListNotes(second.path(""))) > 0 {
		t.Error(d.Warnings(), d.ListNotes(second.path("")))
	}
}

func TestDeployedFilesBesideDataFollowTheRelease(t *testing.T) {
	d := openUnwatched(t)
	first := unpackShop(t, d, nil, "data/prices", "1", "data/both", "1", "data/gone", "1", "data/deleted", "1", "data/a.html", "1").start()
	first.write("data/both", "app", "data/a.html", "app")
	if err := os.Remove(first.path("data/deleted")); err != nil {
		t.Fatal(err)
	}
	second := unpackShop(t, d, nil, "data/prices", "2", "data/both", "2", "data/new/a", "2", "data/deleted", "1",
		"data/a.html", "2").start()
	second.expect("data/prices", "2", "data/both", "app", "data/gone", "", "data/new/a", "2", "data/deleted", "", "data/a.html", "2")
	second.expectNote("data/both: the app's version is used, and the release's is ", "2")
	second.expectNote("data/a.html: the release's version is used, and the app's is ", "app")
	second.exit() // it was refused
	first.expect("data/prices", "1", "data/both", "app", "data/gone", "1", "data/new/a", "")
}

func TestReleaseRunsItsOwnProgram(t *testing.T) {
	d := openUnwatched(t)
	first := unpackShop(t, d, nil, "server.js", "1").start()
	d.RecordStart(first.worker, time.Now(), time.Now())
	first.write("plugins/tax.js", "app", "plugins/own.js", "app")
	unpackShop(t, d, nil, "server.js", "2", "plugins/tax.js", "release").start().
		expect("plugins/tax.js", "release", "plugins/own.js", "app")
}

func TestCodeOfVisitorsIsKeptInAFolderWithoutARecord(t *testing.T) {
	d := openUnwatched(t)
	first := unpackShop(t, d, nil, "server.js", "1").start().write("xq/built.js", "start", "themes/ann.css", "visitor")
	begun := time.Now().Add(-time.Hour)
	if err := os.Chtimes(first.path("xq/built.js"), begun, begun); err != nil {
		t.Fatal(err)
	}

	d = NewStore(d.opts)
	t.Cleanup(func() { _ = d.Close() })
	d.Adopted(first.worker)
	d.RecordStart(first.worker, begun, begun.Add(time.Second))
	unpackShop(t, d, nil, "server.js", "2").start().expect("xq/built.js", "", "themes/ann.css", "visitor")
}

func TestEmptyFileYieldsToOneThatAReleaseAdds(t *testing.T) {
	d := openUnwatched(t)
	first := unpackShop(t, d, nil, "server.js", "1").start().write("db/data", "", "db/orders", "app")
	first.exit()
	unpackShop(t, d, nil, "server.js", "1", "db/data", "tables", "db/orders", "laptop").start().expect("db/data", "tables", "db/orders",
		"app")
}

func TestDataCopiedIntoTheProjectOutlastsARollback(t *testing.T) {
	d := openUnwatched(t)
	first := unpackShop(t, d, nil, "data/db.json", "seed").start().write("data/db.json", "orders", "data/photo", "p")
	first.exit()
	unpackShop(t, d, nil, "data/db.json", "orders", "data/photo", "p").start().exit()
	first.start().expect("data/db.json", "orders", "data/photo", "p")
}

func TestLaptopDatabaseNeverMixesWithTheApps(t *testing.T) {
	d := openUnwatched(t)
	first := unpackShop(t, d, nil, "data/a.db", sqliteHeader+"1", "level/CURRENT", "1", "level/LOCK", "-", "level/1.ldb", "1").start()
	first.write("data/a.db-wal", "rows", "level/2.log", "rows").exit()
	unpackShop(t, d, nil, "data/a.db", sqliteHeader+"2", "data/a.db-journal", "2", "level/CURRENT", "2", "level/3.ldb", "2").start().
		expect("data/a.db", sqliteHeader+"1", "data/a.db-wal", "rows", "data/a.db-journal", "", "level/CURRENT", "1", "level/1.ldb", "1",
			"level/3.ldb", "")
}

func TestProgramAddedToAKeptFolderStaysInItsRelease(t *testing.T) {
	d := openUnwatched(t)
	unpackShop(t, d, nil).start().write("db/notes.json", "1").exit()
	second := unpackShop(t, d, nil, "db/index.js", "code").start()
	second.write("db/more.json", "2").expect("db/notes.json", "1", "db/index.js", "code")
	if !isRealFolder(second.path("db")) {
		t.Error("the program is behind a link")
	}
	second.exit()
	unpackShop(t, d, nil).start().expect("db/notes.json", "1", "db/more.json", "2", "db/index.js", "")
}

func TestKeptFileCanBeRenamedAndDeleted(t *testing.T) {
	d := openUnwatched(t)
	first := unpackShop(t, d, nil).start().write("a.txt", "a", "b.txt", "b")
	first.exit()
	second := unpackShop(t, d, nil).start()
	if err := errors.Join(os.Rename(second.path("a.txt"), second.path("c.txt")), os.Remove(second.path("b.txt"))); err != nil {
		t.Fatal(err)
	}
	second.exit()
	first.start().expect("a.txt", "", "b.txt", "", "c.txt", "a")
}

func TestLateWriteOutlastsAPowerCut(t *testing.T) {
	d := openUnwatched(t)
	first, second := unpackShop(t, d, nil).start(), unpackShop(t, d, nil).start()
	first.write("orders/1", "late")
	clear(d.Handovers.usages)
	clear(d.Handovers.running)
	second.start().expect("orders/1", "late")
}

func TestKeptPathCanBeDeclaredLater(t *testing.T) {
	for _, declared := range []string{"public", "public/uploads", "public/uploads/a.png"} {
		d := openUnwatched(t)
		unpackShop(t, d, nil, "public/app.js", "1").start().write("public/uploads/a.png", "a").exit()
		unpackShop(t, d, nil, "public/app.js", "1").start().write("public/uploads/b.png", "b").exit()
		third := unpackShop(t, d, []string{declared}, "public/app.js", "2").start()
		third.expect("public/uploads/a.png", "a", "public/uploads/b.png", "b")
		if declared == "public" {
			third.expectNote("the release's public/app.js is not used", "")
		}
	}
}

func TestOneWorkerWithAStoreStopsFirst(t *testing.T) {
	for name, want := range map[string]bool{"data/db.json": true, "db.json": true, "uploads/a": false, "app.log": false} {
		d := openUnwatched(t)
		unpackShop(t, d, nil).start().write(name, "1")
		got := d.CheckOverlap(unpackShop(t, d, nil).app).StopsFirst
		if got != want {
			t.Errorf("%s: stop first is %v", name, got)
		}
	}
}

func TestReceivedDataKeepsEveryVersion(t *testing.T) {
	for prevails, versions := range map[bool][2]string{false: {"here", "there"}, true: {"there", "here"}} {
		here := unpackShop(t, openUnwatched(t), nil, "data/a", "seed", "data/b", "seed").start()
		there := unpackShop(t, openUnwatched(t), nil, "data/a", "seed", "data/b", "seed").start()
		here.write("data/a", "a", "uploads/1", "1", "uploads/same", "s", "app.db", sqliteHeader, "app.db-wal", "here").exit()
		there.write("data/b", "b", "uploads/2", "2", "uploads/same", "s", "app.db", sqliteHeader, "app.db-wal", "there", "key", "k")
		var archive bytes.Buffer
		if err := there.d.SendData(there.app.Bundle, &archive); api.CodeOf(err) != api.CodeConflict {
			t.Fatalf("beside a running worker: %v", err)
		}
		there.exit()
		sendErr := there.d.SendData(there.app.Bundle, &archive)
		got, err := here.d.ReceiveData(api.DataMove{Bundle: here.app.Bundle, From: "b", Prevails: prevails}, &archive)
		if err = errors.Join(sendErr, err); err != nil || len(got.Conflicts) != 1 {
			t.Fatal(got, err)
		}
		here.start().expect("data/a", "a", "data/b", "b", "uploads/1", "1", "uploads/2", "2", "key", "k")
		expectText(t, versions[0], here.sharedPath("app.db-wal"))
		expectText(t, versions[1], got.Conflicts[0].KeptAt+"-wal")

		cleared, err := there.d.ClearData(there.app.Bundle)
		if err != nil {
			t.Fatal(err)
		}
		expectText(t, "2", cleared.Folder+"/uploads/2")
		there.start().expect("uploads/2", "", "data/b", "seed")
	}
}

func TestDataBeyondTheLimitIsReported(t *testing.T) {
	d := openUnwatched(t)
	r := unpackShop(t, d, nil).write("shared/1", "x")
	for i := range maxKeptPaths {
		r.write(fmt.Sprintf("%04d.txt", i), "x")
	}
	got := d.listLostPaths(r.worker.Account.Files, []string{"shared"})
	if !slices.Equal(got, []string{"1999.txt"}) {
		t.Errorf("got %q", got)
	}
}

func TestRotatedFileKeepsItsContents(t *testing.T) {
	d := openUnwatched(t)
	unpackShop(t, d, nil).start().write("orders.csv", "january").exit()
	second := unpackShop(t, d, nil).start()
	if err := os.Rename(second.path("orders.csv"), second.path("january.csv")); err != nil {
		t.Fatal(err)
	}
	second.write("orders.csv", "february").exit()
	unpackShop(t, d, nil).start().expect("january.csv", "january", "orders.csv", "february")
}

func TestRefusedReleaseTakesNoDataAway(t *testing.T) {
	d := openUnwatched(t)
	first := unpackShop(t, d, nil).start().write("uploads/1", "1")
	second := unpackShop(t, d, nil).start().write("orders.json", "empty")
	first.write("orders.json", "orders")
	if err := os.Remove(second.path("uploads")); err != nil {
		t.Fatal(err)
	}
	second.exit()
	first.expect("uploads/1", "1", "orders.json", "orders")
}

func TestBuildTakesNoDataAway(t *testing.T) {
	d := openUnwatched(t)
	first := unpackShop(t, d, nil, "dist/main.js", "1").start().write("dist/uploads/1", "1")
	first.exit()
	second := unpackShop(t, d, nil).start()
	if err := os.RemoveAll(second.path("dist")); err != nil {
		t.Fatal(err)
	}
	second.exit()
	first.start().expect("dist/uploads/1", "1")
}

func TestJournalStaysWithItsTransaction(t *testing.T) {
	d := openUnwatched(t)
	first := unpackShop(t, d, nil).start().write("app.db", sqliteHeader, "app.db-journal", "undo")
	connection, err := os.OpenFile(first.path("app.db"), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	unpackShop(t, d, nil).asApp("migrate").start().exit()
	if pathExists(first.sharedPath("app.db-journal")) {
		t.Error("a commit would not remove the journal")
	}
	connection.Close() // a crash
	first.exit()
	expectText(t, "undo", first.sharedPath("app.db-journal"))
}

func TestLateDatabaseFolderArrivesWhole(t *testing.T) {
	d := openUnwatched(t)
	first, second := unpackShop(t, d, nil).start(), unpackShop(t, d, nil).start().write("data/a", "a")
	files := []string{"data/level/CURRENT", "c", "data/level/LOCK", "l", "data/level/MANIFEST-1", "m"}
	first.write(files...).exit()
	second.expect(files...)
}

func TestRestartBesideAnOlderSiblingKeepsDeployedFiles(t *testing.T) {
	d := openUnwatched(t)
	first := unpackShop(t, d, nil, "data/catalog.db", sqliteHeader+"1").start().write("data/visits", "1")
	first.asApp("mailer").start()
	first.exit()
	second := unpackShop(t, d, nil, "data/catalog.db", sqliteHeader+"2").start()
	second.exit()
	second.start().expect("data/catalog.db", sqliteHeader+"2")
}

func TestDataFollowsTheAppIntoAMonorepo(t *testing.T) {
	d := openUnwatched(t)
	first, second := unpackShop(t, d, nil).start().write("db.json", "0"), unpackShop(t, d, nil)
	second.worker.Account.Files.AppDir = "apps/web"
	for _, text := range []string{"1", "2"} {
		save(t, first.path("db.json"), text)
		first.exit()
		second.start().expect("apps/web/db.json", text)
		second.exit()
		first.start().expect("db.json", text)
	}
}

func TestJournalComesHomeThroughALinkedFolder(t *testing.T) {
	d := openUnwatched(t)
	first := unpackShop(t, d, nil).start().write("real/app.db", sqliteHeader, "real/app.db-journal", "undo")
	if err := os.Symlink("real", first.path("db")); err != nil {
		t.Fatal(err)
	}
	connection, err := os.OpenFile(first.path("db/app.db"), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	unpackShop(t, d, []string{"db/app.db"}).start()
	connection.Close() // a crash
	first.exit()
	expectText(t, "undo", first.sharedPath("db/app.db-journal"))
}

// blockUsage makes every save of the project's usage fail, as on a full disk.
func (r *release) blockUsage() {
	r.t.Helper()
	file := r.d.Handovers.usageFile(&usage{project: filepath.Base(r.d.SharedDir(r.app))})
	if err := errors.Join(os.Remove(file), os.MkdirAll(filepath.Join(file, "in the way"), 0o700)); err != nil {
		r.t.Fatal(err)
	}
}

func TestOpenDatabaseStaysUnlessItsMoveIsRecorded(t *testing.T) {
	d := openUnwatched(t)
	first := unpackShop(t, d, nil).start().write("app.db", sqliteHeader, "app.db-journal", "undo")
	connection, err := os.OpenFile(first.path("app.db"), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer connection.Close()
	second := unpackShop(t, d, []string{"app.db"})
	first.blockUsage()
	if err := d.BeforeStart(second.worker); err == nil {
		t.Error("the release starts without a record")
	}
	if pathExists(first.sharedPath("app.db")) {
		t.Error("the database has left its journal, and no record leads back to it")
	}
}
