package cluster

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// Sites survive an upgrade that changes the preload script, a crash and a reboot, all on a full disk.
func TestFullDiskStopsNoSite(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	if !l.Spaces() {
		t.Skip("needs root")
	}
	n := l.Host(1).Prepare()
	l.MountMemory(n.Dir, 300)
	n.Restart()
	n.Voters(30*time.Second, 1, 1)
	p := project.New(t, l, n, "name: shop, script: server.js, hosts: [shop.test], tls: off, shared_paths: [uploads]",
		"name: single, script: server.js, env: { PORT: 3001 }, hosts: [single.test], tls: off, total: 1, shared_paths: [db.json]")
	p.Release("1", 0, "-settle", "0")
	fixture.RunShell(t, n.Dir, "echo // >> run/preload.cjs")
	_ = exec.CommandContext(t.Context(), "cp", "/dev/zero", filepath.Join(n.Dir, "other-data")).Run() // runs until the disk is full
	expectServing := func(after string) {
		for _, host := range []string{"shop.test", "single.test"} {
			lab.Eventually(t, 30*time.Second, func() error {
				if body, err := traffic.AskSite(t.Context(), l, n.URL(80, "/"), host); body != "1" {
					return fmt.Errorf("after %s, %s answers %q: %w", after, host, body, err)
				}
				return nil
			})
		}
		suite.AwaitOutput(t, n, "is full", "status")
	}
	n.Must("upgrade", lab.Binary(t))
	expectServing("an upgrade")
	crashed := n.Inner()
	if err := syscall.Kill(crashed, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	lab.Eventually(t, 10*time.Second, func() error { return suite.Gone(crashed) })
	expectServing("a crash")
	n.SignalAll(syscall.SIGKILL)
	n.Kill()
	n.Restart()
	expectServing("a restart of the server")
}

// When one of three servers has a full disk, deploys to it are refused, but it applies other changes and keeps its single-instance worker.
func TestServerWithAFullDiskFollowsTheCluster(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	if !l.Spaces() {
		t.Skip("needs root")
	}
	l.MountDisk("ext4", l.Host(2).Prepare().Dir, 400)
	nodes := l.Cluster()
	p := project.New(t, l, nodes[0], "name: shop, script: server.js")
	p.Release("1", 0, "-settle", "0")
	nodes[0].Must("start", "-settle", "0", "-n", "bot", "-total", "1", "-on-node", "h2", lab.App(t, "release.js"), "--", "3100")
	fixture.RunShell(t, nodes[1].Dir, "fallocate -l 300M large; cat /dev/zero > rest; sync; cat /dev/zero >> rest; sync")
	project.ExpectText(t, p.Release("2", 2), "h2")
	for i := range 100 {
		nodes[0].Must("set", fmt.Sprint("idle_timeout=", i+1, "h"))
	}
	if err := nodes[1].Stop(time.Minute); err != nil {
		t.Fatal(err)
	}
	nodes[1].Restart()
	lab.Eventually(t, 30*time.Second, func() error { return suite.CheckAgreed(nodes[0]) })
	awaitWorkers(t, nodes[0], "bot@h2 shop@h1 shop@h2 shop@h3")
}
