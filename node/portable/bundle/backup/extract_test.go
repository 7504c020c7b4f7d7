package backup

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func noSeeds(string) SeededFunc { return func(string, time.Time) bool { return false } }

// restoreFolder saves some shared paths of a folder, restores them, and returns the state of each.
func restoreFolder(t *testing.T, from Tree, to string, seedsOf func(string) SeededFunc) string {
	t.Helper()
	var stream bytes.Buffer
	var paths []Path
	for _, name := range from.Paths {
		paths = append(paths, Path{Project: "shop", Name: name})
	}
	w := NewWriter(&stream)
	must(t, w.DeclarePaths(paths), w.AddTree(from, SharedName("web-1", "shop")), w.Close())
	result, err := Extract(&stream, Destination{Dir: to, SeededFor: seedsOf})
	must(t, err)
	states := slices.Clone(w.Summary.Missing)
	for _, p := range result.Paths {
		states = append(states, p.Name+" "+p.State)
	}
	return strings.Join(states, ", ")
}

func TestEachPathReturnsUnlessTheServerHasData(t *testing.T) {
	from := Tree{Dir: makeDir(t, "app.db", "old", "public/uploads/1.jpg", "picture", "public/uploads/logo", "theirs", "out.log", "x"),
		Paths: []string{"app.db", "public/uploads"}}
	to := makeDir(t, "shop/app.db", "newer", "shop/public/uploads/.gitkeep", "", "shop/public/uploads/logo", "deployed",
		"shop/public/other/2.jpg", "another app's", "shop/out.log", "longer")
	seeds := func(string) SeededFunc {
		return func(rel string, _ time.Time) bool { return rel == "public/uploads/logo" }
	}
	for _, want := range []string{"app.db kept, public/uploads restored", "app.db kept, public/uploads present"} {
		if got := restoreFolder(t, from, to, seeds); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	for name, want := range map[string]string{"app.db": "newer", "public/uploads/1.jpg": "picture", "public/uploads/logo": "theirs",
		"public/other/2.jpg": "another app's", "out.log": "longer"} {
		expectFile(t, filepath.Join(to, "shop", name), want)
	}
}

func TestSharedPathMayBeALink(t *testing.T) {
	from, to, volume := t.TempDir(), makeDir(t, "shop/other", ""), t.TempDir()
	source := makeDir(t, "1.jpg", "picture", "db.json", "orders")
	must(t, os.Symlink(source+"/", from+"/uploads"), os.Symlink(source+"/db.json", from+"/db.json"), os.Symlink(volume, to+"/shop/uploads"))
	tree := Tree{Dir: from, Paths: []string{"db.json", "uploads"}}
	if got := restoreFolder(t, tree, to, noSeeds); got != "db.json restored, uploads restored" {
		t.Error(got)
	}
	expectFile(t, volume+"/1.jpg", "picture")
	expectFile(t, to+"/shop/db.json", "orders")

	must(t, os.RemoveAll(volume))
	if got := restoreFolder(t, tree, to, noSeeds); got != "db.json present, uploads failed" {
		t.Errorf("without the new disk: %s", got)
	}
	must(t, os.RemoveAll(source))
	if got := restoreFolder(t, tree, to, noSeeds); !strings.Contains(got, "shop/uploads: ") || !strings.Contains(got, "shop/db.json: ") {
		t.Errorf("without the old disk: %s", got)
	}
}

func TestPathWithOnlyDeployedFilesIsNotSaved(t *testing.T) {
	tree := Tree{Dir: makeDir(t, "uploads/.gitkeep", "", "photos/1.jpg", "x"), Paths: []string{"photos", "uploads"}, IsSeeded: noSeeds("")}
	if got := restoreFolder(t, tree, t.TempDir(), noSeeds); got != "photos restored" {
		t.Error(got)
	}
}

func TestFilesJoinOthersUnlessANameIsTaken(t *testing.T) {
	for present, want := range map[string]string{"new": Restored, "old": Kept} {
		var file bytes.Buffer
		w, to := NewWriter(&file), makeDir(t, "shop/uploads/"+present, "written since")
		must(t, w.DeclarePaths([]Path{{Project: "shop", Name: "uploads", MayAdd: true}}),
			w.AddTree(Tree{Dir: makeDir(t, "uploads/old", "saved")}, SharedName("a", "shop")), w.Close())
		result, err := Extract(&file, Destination{Dir: to, SeededFor: noSeeds})
		if err != nil || result.Paths[0].State != want {
			t.Fatalf("beside %s: got %+v, %v, want %s", present, result, err, want)
		}
		expectFile(t, to+"/shop/uploads/"+present, "written since")
		if want == Restored {
			expectFile(t, to+"/shop/uploads/old", "saved")
		}
	}
}
