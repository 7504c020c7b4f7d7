package systemd

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestUpdateKeepsEdits(t *testing.T) {
	files := Files{UnitDir: t.TempDir(), NeedrestartDir: filepath.Join(t.TempDir(), "conf.d")}
	disk, link := t.TempDir(), filepath.Join(t.TempDir(), "data")
	const edit = "[Unit]\nAfter=postgresql.service\n"
	unit := Unit{Program: "/usr/bin/meshnode", User: "deploy", DataDir: link}.Text() + edit
	unitPath, isolationPath := filepath.Join(files.UnitDir, UnitName), filepath.Join(files.UnitDir, IsolationFile)
	err := errors.Join(os.Symlink(disk, link),
		os.WriteFile(unitPath, []byte(unit), 0o600), writeFile(isolationPath, IsolationDropIn+edit), files.Update())
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		unitPath:                                 unit,
		isolationPath:                            IsolationDropIn + edit,
		filepath.Join(files.UnitDir, mountsFile): "RequiresMountsFor=" + link + "\nRequiresMountsFor=" + disk + "\n",
		filepath.Join(files.NeedrestartDir, needrestartFile): "override_rc",
	} {
		got, err := os.ReadFile(path)
		if !strings.Contains(string(got), want) {
			t.Errorf("%s: %v\n%s\nwant:\n%s", path, err, got, want)
		}
	}
}

func TestUpdateCreatesNeitherUnitNorIsolation(t *testing.T) {
	files := Files{UnitDir: t.TempDir(), NeedrestartDir: t.TempDir()}
	if err := files.Update(); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{UnitName, IsolationFile} {
		if _, err := os.Stat(filepath.Join(files.UnitDir, name)); err == nil {
			t.Errorf("%s was written", name)
		}
	}
}
