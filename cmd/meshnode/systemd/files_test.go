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
		os.WriteFile(unitPath, []byte(strings.NewReplacer(" CAP_NET_ADMIN CAP_NET_RAW", "", addressComment, "").Replace(unit)), 0o600),
		writeFile(isolationPath, strings.Replace(IsolationDropIn, ebpfCapabilities, "", 1)+edit))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []bool{true, false} {
		needsRestart, err := files.Update()
		if err != nil || needsRestart != want {
			t.Fatalf("needs a restart: %v, want %v; %v", needsRestart, want, err)
		}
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
	info, err := os.Stat(unitPath)
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the unit has lost its mode: %v", err)
	}
}

func TestUpdateRemovesTheNameOfRoot(t *testing.T) {
	files := Files{UnitDir: t.TempDir(), NeedrestartDir: t.TempDir()}
	path := filepath.Join(files.UnitDir, IsolationFile)
	err := writeFile(path, strings.Replace(IsolationDropIn, rootUser, "User=root\nGroup=root\n", 1))
	if err != nil {
		t.Fatal(err)
	}
	needsRestart, err := files.Update()
	if err != nil || needsRestart {
		t.Fatalf("needs a restart: %v; %v", needsRestart, err)
	}
	got, err := os.ReadFile(path)
	if string(got) != IsolationDropIn {
		t.Errorf("%v\n%s", err, got)
	}
}

func TestUpdateCreatesNeitherUnitNorIsolation(t *testing.T) {
	files := Files{UnitDir: t.TempDir(), NeedrestartDir: t.TempDir()}
	if _, err := files.Update(); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{UnitName, IsolationFile} {
		if _, err := os.Stat(filepath.Join(files.UnitDir, name)); err == nil {
			t.Errorf("%s was written", name)
		}
	}
}
