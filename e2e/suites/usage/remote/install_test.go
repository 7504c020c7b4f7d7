package remote

import (
	"debug/elf"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

// Both installation methods in the manual, from git and from a tarball, work with an empty prefix.
func TestInstall(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	repository, err := filepath.Abs("../../../..")
	if _, gitErr := os.Stat(filepath.Join(repository, ".git")); err != nil || gitErr != nil {
		t.Skip("needs a clone")
	}
	dir := t.TempDir()
	fixture.RunShell(t, dir, "git clone -q --depth 1 file://"+repository+" meshnode && make -C meshnode install PREFIX=$PWD/from-git "+
		"SERVERS="+runtime.GOARCH) // cross-compiling takes minutes
	fixture.RunShell(t, dir, "meshnode/deploy/packages/tarball.sh from-git/bin/meshnode from-git/bin/meshnode meshnode_1_linux . && "+
		"mkdir from-tarball && tar -xzf meshnode_1_linux.tar.gz -C from-tarball --strip-components=1 --exclude='meshnode*.json' "+
		"--exclude='*.service' && test -e from-tarball/share/man/man1/meshnode.1.gz")
	fixture.RunShell(t, dir, "test -s from-git/lib/meshnode/meshnode-linux-"+runtime.GOARCH)
	l := lab.New(t, 2)
	for i, prefix := range []string{"from-git", "from-tarball"} {
		n := l.Host(i+1).Prepare("-i", "1", lab.App(t, "plain.js"))
		n.Program, n.Verb = filepath.Join(dir, prefix, "bin", "meshnode"), "run"
		n.Restart()
		suite.AwaitServing(t, l, []*lab.Node{n})
		program, err := elf.Open(n.Program)
		if err != nil {
			t.Fatal(err)
		}
		if program.Section(".debug_info") != nil || program.Section(".symtab") != nil {
			t.Errorf("%s has debug data", n.Program)
		}
		program.Close()
	}
}
