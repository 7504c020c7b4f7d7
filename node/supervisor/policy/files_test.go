package policy

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/fsnotify/fsnotify"
)

func touch(t *testing.T, path string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
}

func TestWhichChangesOfFilesCount(t *testing.T) {
	dir := t.TempDir()
	in := func(name string) string { return filepath.Join(dir, name) }
	for _, name := range []string{"src/deep/a.js", "src/logs/a.log", "conf/app.json"} {
		touch(t, in(name))
	}
	a, err := WatchFiles(WatchOptions{Dir: dir, Paths: []string{in("src"), in("conf/app.json"), in("later")}, Ignored: []string{"logs"}})
	if err != nil {
		t.Skipf("files cannot be watched here: %v", err)
	}
	a.Close() // the test feeds it
	expect(t, "folders", a.folders, map[string]bool{in("src"): true, in("src/deep"): true, in("conf"): true})
	for _, c := range []struct {
		name string
		op   fsnotify.Op
		want bool
	}{
		{"src/deep/a.js", fsnotify.Write, true}, {"src/deep/a.js", fsnotify.Chmod, false}, {"src/logs/a.log", fsnotify.Write, false},
		{"conf/app.json", fsnotify.Write, true}, {"conf/other.json", fsnotify.Write, false}, {"src/deep", fsnotify.Rename, true},
	} {
		expect(t, c.op.String()+" of "+c.name, a.take(fsnotify.Event{Name: in(c.name), Op: c.op}), c.want)
	}
	expect(t, "renamed folder is watched", a.folders[in("src/deep")], false)
	expect(t, "path that came back", a.comeBack(), "")
	touch(t, in("later/a.js"))
	expect(t, "path that came back", a.comeBack(), in("later"))
	if err := os.RemoveAll(in("src")); err != nil {
		t.Fatal(err)
	}
	a.take(fsnotify.Event{Name: in("src"), Op: fsnotify.Remove})
	expect(t, "missing", a.missing, []string{in("src")})
}
