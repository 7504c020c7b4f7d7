package deploys

import (
	"path/filepath"
	"testing"
	"time"

	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
)

func TestLostFilesAreMissedUntilTheyAreRestored(t *testing.T) {
	p, nodes := newProject(t, 3, "name: wiki, script: server.js, total: 1, on: { node: h3 }, shared_paths: [uploads]")
	home, file := nodes[2], filepath.Join(t.TempDir(), "backup.snap")
	p.Release("1", 0, "-settle", "0")
	p.ExpectAnswer(3000, "/write", "1")
	home.AwaitDataRecord("uploads", true)
	p.N.Must("snapshot", "save", "-shared", file)

	home.Kill()
	suite.AwaitOutput(t, p.N, "0/1", "status")
	fixture.RunShell(t, "/", "rm -r "+home.Dir)
	home.Restart()
	suite.AwaitOutput(t, p.N, "wiki does not start without the files that were on h3 (uploads)", "status")
	suite.AwaitOutput(t, p.N, "missing", "list")
	expectCode(t, p.N.Run("snapshot", "save", "-shared", "-force", file), 1, "came back without them")
	p.N.Must("data", "restore", "wiki", file)
	p.ExpectAnswer(3000, "/uploads", "[photo]")
	home.AwaitDataRecord("uploads", true)
	p.N.Voters(time.Minute, 3, 3)

	home.Kill()
	suite.AwaitMember(t, p.N, "h3", "failed", time.Minute)
	p.N.Must("force-leave", "h3")
	project.ExpectText(t, p.N.Must("status"), "meshnode data restore wiki;")
	expectCode(t, p.N.Run("snapshot", "save", "-force", file), 1, "left the cluster")
	expectCode(t, p.N.Run("change", "wiki", "-on-node", "h2"), 2, "would start without")
	p.N.Must("data", "restore", "wiki", file, "-to", "h2")
	nodes[1].AwaitDataRecord("uploads", true)

	p.N.Must("stop", "wiki") // the snapshot has the files under another server's name
	fixture.RunShell(t, nodes[1].Dir, "rm -r shared/*")
	project.ExpectText(t, p.N.Run("start", "wiki"), "the files that were on h2")
	p.N.Must("data", "restore", "wiki", file)
	p.ExpectAnswer(3000, "/uploads", "[photo]")
	p.Release("2", 0, "-settle", "0")
	p.ExpectAnswer(3000, "/uploads", "[photo]")
	p.N.Must("snapshot", "save", "-shared", "-force", file)
}

func TestOnlyAnAppMayEmptyItsFolder(t *testing.T) {
	p, _ := newProject(t, 1, "name: wiki, script: server.js, total: 1, shared_paths: [uploads]")
	p.Release("1", 0, "-settle", "0")
	p.ExpectAnswer(3000, "/write", "1")
	p.N.AwaitDataRecord("uploads", true)
	p.N.Must("exec", "wiki", "--", "rm", "uploads/photo")
	p.N.Must("reload", "-settle", "0", "wiki")

	p.ExpectAnswer(3000, "/write", "1")
	p.N.Must("data", "list", "wiki")
	p.N.AwaitDataRecord("uploads", true)
	p.N.Must("stop", "wiki")
	fixture.RunShell(t, p.N.Dir, "rm -r shared/*")
	project.ExpectText(t, p.N.Run("start", "wiki"), "meshnode data forget wiki")
	p.N.Must("data", "forget", "wiki")
	p.ExpectAnswer(3000, "/uploads", "[]")
}
