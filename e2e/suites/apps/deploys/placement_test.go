package deploys

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
)

func TestAppStaysWithItsFiles(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 2)
	p := project.New(t, l, newServers(l, 1, 1)[0], project.Migration, siteKeys("shop", "shop.test", ""), mailerApp)
	p.Write("uploads/logo", "it comes with each release")
	p.Release("1", 0, "-settle", "0")
	expectSite(p, "shop.test", "/write", "1")
	l.Host(2).Start("-join", p.N.IP+":7946").Voters(30*time.Second, 2, 1)
	p.Release("2", 0)

	p.Apps(project.Migration, siteKeys("shop", "shop.test", "total: 1"), mailerApp)
	project.ExpectText(t, p.Release("3", 0), "shop is pinned: it stays on h1, where its shared files are")
	expectSite(p, "shop.test", "/uploads", "[logo,photo]")
	p.Apps(project.Migration, siteKeys("shop", "shop.test", "total: 1, on: { node: h2 }"), mailerApp)
	project.ExpectText(t, p.Release("4", 2), "its files (uploads) on h1 would stay behind", "-leave-files")
	expectSite(p, "shop.test", "/", "3")
	project.ExpectText(t, p.Release("4", 0, "-leave-files"), "shop leaves h1")
	expectSite(p, "shop.test", "/uploads", "[logo]")
}

// The record of which server has an app's shared files outlasts the app, and still applies while that server is down.
func TestNewAppWaitsForTheServerWithItsFiles(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 2)
	nodes := newServers(l, 1, 2)
	p := project.New(t, l, nodes[0], siteKeys("shop", "shop.test", "total: 1, on: { node: h2 }"))
	p.Release("1", 0, "-settle", "0")
	before, err := p.N.Status()
	expectSite(p, "shop.test", "/write", "1")
	lab.Eventually(t, time.Minute, func() error {
		if now, statusErr := p.N.Status(); err != nil || now.Index <= before.Index {
			return errors.Join(err, statusErr, errors.New("h2 has recorded nothing"))
		}
		return nil
	})
	p.N.Must("delete", "shop")
	nodes[1].Kill()
	suite.AwaitOutput(t, p.N, "failed", "members")
	p.Apps(siteKeys("shop", "shop.test", "total: 1"))
	project.ExpectText(t, p.Release("2", 2), "its files (uploads) are on h2, which is down")
}

// Backup and restore work when the shared folder is a separate mount, uploads is a symlink to a volume, and the cluster key was rotated in
// between.
func TestBackupOfVolumesUnderAFormerKey(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l, dir := lab.New(t, 1), t.TempDir()
	n := l.Host(1).Prepare()
	l.MountMemory(filepath.Join(n.Dir, "shared"), 20)
	l.MountMemory(filepath.Join(dir, "disk"), 20) // a lab node does not see later mounts
	n.Restart()
	n.Voters(30*time.Second, 1, 1)
	p := project.New(t, l, n, siteKeys("shop", "shop.test", "secret_env: { GREETING: sesame }"))
	p.Write("uploads/logo", "it comes with each release")
	p.Release("1", 0, "-settle", "0")
	home, volume, file := filepath.Join(n.Dir, "shared/shop/uploads"), filepath.Join(dir, "disk/volume"), filepath.Join(dir, "backup")
	if err := errors.Join(os.Rename(home, home+".former"), os.Mkdir(volume, 0o755), os.Symlink(volume, home)); err != nil {
		t.Fatal(err)
	}
	fixture.RunShell(t, dir, "chmod 755 disk; chown --reference="+home+".former disk/volume") // as the manual says for a new link
	expectSite(p, "shop.test", "/write", "1sesame")
	project.ExpectText(t, n.Must("snapshot", "save", "-shared", file), "saved: shared/shop/uploads on h1, 1 file")
	if err := os.RemoveAll(volume); err != nil {
		t.Fatal(err)
	}
	expectCode(t, n.Run("snapshot", "save", "-shared", "-force", file), 1, "lacks shared/h1/shop/uploads", "backup.incomplete")
	if err := errors.Join(os.Remove(home), os.Rename(home+".former", home)); err != nil { // as after a disk replacement
		t.Fatal(err)
	}

	key, err := os.ReadFile(filepath.Join(n.Dir, "cluster.key"))
	if err != nil {
		t.Fatal(err)
	}
	n.Must("key", "rotate")
	n.Must("start", "-n", "later", "-settle", "0", "sleep", "--", "1d")
	expectCode(t, n.Run("snapshot", "restore", "-yes", file), 2, "no key at hand opens it", "-key-file")
	n.Must("describe", "later")
	restore := []string{"restore", "-yes", "-delete-others", "-key-file", fixture.WriteFile(t, filepath.Join(dir, "key"), string(key)),
		file}
	project.ExpectText(t, n.Must("snapshot", restore...), "restored: shared/shop/uploads on h1", "later: deleted")
	expectSite(p, "shop.test", "/uploads", "[logo,photo]")
	expectSite(p, "shop.test", "/", "1sesame")
	fixture.WriteFile(t, filepath.Join(home, "photo"), "a later one")
	expectCode(t, n.Run("snapshot", restore...), 1, "missing: shared/shop/uploads on h1 has other files")
}

// A backup includes uploads that came with the first release, say from a laptop, even if later releases lack them.
func TestBackupHasFilesThatNoReleaseBringsAnyMore(t *testing.T) {
	p, _ := newProject(t, 1, siteKeys("shop", "shop.test", ""))
	p.Write("uploads/logo", "it comes with the first release")
	p.Release("1", 0, "-settle", "0")
	if err := os.RemoveAll(filepath.Join(p.Dir, "uploads")); err != nil {
		t.Fatal(err)
	}
	p.Release("2", 0, "-settle", "0")
	project.ExpectText(t, p.N.Must("snapshot", "save", "-shared", filepath.Join(t.TempDir(), "backup")), "saved: shared/shop/uploads on h1")
}
