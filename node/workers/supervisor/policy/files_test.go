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
	abs := func(name string) string { return filepath.Join(dir, name) }
	for _, name := range []string{"src/deep/a.js", "src/logs/a.log", "conf/app.json"} {
		touch(t, abs(name))
	}
	w, err := WatchFiles(WatchOptions{Dir: dir, Paths: []string{abs("src"), abs("conf/app.json"), abs("later")}, Ignored: []string{"logs"}})
	if err != nil {
		t.Skipf("files cannot be watched here: %v", err)
	}
	w.Close() // the test supplies the events
	expect(t, "folders", w.folders, map[string]bool{abs("src"): true, abs("src/deep"): true, abs("conf"): true})
	for _, c := range []struct {
		name string
		op   fsnotify.Op
		want bool
	}{
		{"src/deep/a.js", fsnotify.Write, true}, {"src/deep/a.js", fsnotify.Chmod, false}, {"src/logs/a.log", fsnotify.Write, false},
		{"conf/app.json", fsnotify.Write, true}, {"conf/other.json", fsnotify.Write, false}, {"src/deep", fsnotify.Rename, true},
	} {
		expect(t, c.op.String()+" of "+c.name, w.take(fsnotify.Event{Name: abs(c.name), Op: c.op}), c.want)
	}
	expect(t, "renamed folder is watched", w.folders[abs("src/deep")], false)
	expect(t, "path that came back", w.comeBack(), "")
	touch(t, abs("later/a.js"))
	expect(t, "path that came back", w.comeBack(), abs("later"))
	if err := os.RemoveAll(abs("src")); err != nil {
		t.Fatal(err)
	}
	w.take(fsnotify.Event{Name: abs("src"), Op: fsnotify.Remove})
	expect(t, "missing", w.missing, []string{abs("src")})
}
