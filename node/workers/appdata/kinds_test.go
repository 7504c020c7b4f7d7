package appdata

import (
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func TestDataIsClassified(t *testing.T) {
	for want, all := range map[api.FileKind][][]string{
		api.FileSQLite: {{"data/shop.db", sqliteHeader, "data/shop.db-wal", "x", "data/secret.key", "x", "data/uploads/a.json", "x"},
			{"data/new.sqlite", ""}},
		api.FileUploads: {{"data/photos/1.JPG", "x"}, {"data/sessions/a.json", "x"}},
		api.FileKey:     {{"data/.secret", "x"}},
		api.FileOther: {{"data/nedb.db", "{}"}, {"data/shop.db", sqliteHeader, "data/orders.json", "[]"}, {"data/api-keys.json", "[]"},
			{"data/shop.db", sqliteHeader, "data/shop.lock", ""}},
	} {
		for _, files := range all {
			d := openUnwatched(t)
			first := unpackShop(t, d, nil, "data/schema.sql", "deployed").start().write(files...)
			const path = spec.FoundInRelease + "/data"
			before := d.ClassifyData(first.app, []string{path})[path]
			unpackShop(t, d, nil, "data/schema.sql", "deployed again").start()
			after := d.ClassifyData(first.app, []string{path})[path]
			if before != want || after != want {
				t.Errorf("%q: got %q in the release and %q in the shared folder, want %q", files, before, after, want)
			}
		}
	}
}

func TestLoneDatabaseMovesBeforeTwoReleasesShareIt(t *testing.T) {
	d := openUnwatched(t)
	first := unpackShop(t, d, nil).start().write("shop.db", sqliteHeader)
	next := unpackShop(t, d, nil)
	got := d.CheckOverlap(next.app)
	if got != (Overlap{StopsFirst: true, ChangesFolder: true, AwaitsMove: true}) {
		t.Fatalf("before the move: %+v", got)
	}
	d.RequestMove(next.app)
	first.exit()
	first.start().expect("shop.db", sqliteHeader)
	expectText(t, sqliteHeader, first.sharedPath("shop.db"))
	got = d.CheckOverlap(next.app)
	if got.StopsFirst {
		t.Errorf("after the move: %+v", got)
	}
}

func TestChosenWorkerStopsFirstForDeclaredData(t *testing.T) {
	for name, want := range map[string]bool{"data/state.json": true, "data/1.jpg": false} {
		d := openUnwatched(t)
		unpackShop(t, d, []string{"data"}).start().write(name, "1")
		app := unpackShop(t, d, []string{"data"}).app.WithScaling(spec.Scaling{Chosen: spec.OneWorker})
		app.Placement.Total = 1
		if d.CheckOverlap(app).StopsFirst != want {
			t.Errorf("%s: want stop first to be %t", name, want)
		}
	}
}
