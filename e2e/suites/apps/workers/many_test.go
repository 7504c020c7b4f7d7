package workers

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// One server runs more static sites than fit in a compact load record, and all are reachable through another server. They need no
// processes, and come back after a node crash.
func TestManyStaticSites(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 2)
	nodes := l.Cluster()
	nodes[0].Must("set", "http_port=8080")
	apps := fixture.NewStaticSites(t, 70, fixture.AppKeys{"on": fixture.AppKeys{"nodes": []string{"h2"}}})
	apps[69]["name"] = strings.Repeat("я", 100)
	nodes[0].Must("apply", "-detach", fixture.WriteAppFile(t, apps))
	awaitServed := func() {
		t.Helper()
		suite.Ready(t, nodes[0], len(apps), time.Minute)
		for i := range apps {
			lab.Eventually(t, 30*time.Second, func() error { // only a worker serves a path that has no file
				return traffic.CheckAnswer(t, l.Client(true), nodes[0].URL(8080, "/no/file"), fmt.Sprintf("s%d.test", i), "hello")
			})
		}
		if all := nodes[1].Processes(); len(all) != 2 {
			t.Errorf("%d processes, want the keeper and the node", len(all))
		}
	}
	awaitServed()
	pid := nodes[1].Inner()
	if pid == 0 {
		t.Fatal("h2 has no node process")
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	awaitServed()
}

// A static site does not serve a file that the node can read but the site's user cannot.
func TestStaticSiteHasTheRightsOfItsUser(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root runs apps as other users")
	}
	lab.Beside(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	base, err := fixture.CommonDir()
	if err != nil {
		t.Fatal(err)
	}
	root := filepath.Dir(fixture.WriteFile(t, filepath.Join(base, "static-rights", "index.html"), "hello"))
	if err := os.Chmod(fixture.WriteFile(t, root+"/private.txt", "of root"), 0o600); err != nil {
		t.Fatal(err)
	}
	n.Must("apply",
		fixture.WriteAppFile(t, []fixture.AppKeys{{"name": "site", "cwd": root, "root": root, "listen": 8080, "uid": "nobody"}}))
	n.Must("signal", "SIGUSR2", "site") // no process exists to receive the signal
	for path, want := range map[string]string{"/": "hello", "/private.txt": "not found"} {
		if err := traffic.CheckAnswer(t, l.Client(true), n.URL(8080, path), "", want); err != nil {
			t.Error(err)
		}
	}
}

// A static site gets its own process while it has a memory limit, and loses it when the limit is removed.
func TestStaticSiteChangesItsKindOfWorker(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 1)
	n := l.Cluster()[0]
	root := filepath.Dir(fixture.WriteFile(t, filepath.Join(t.TempDir(), "index.html"), "hello"))
	for _, limited := range []bool{false, true, false} {
		app := fixture.AppKeys{"name": "site", "cwd": root, "root": root, "listen": 8080}
		if limited {
			app["max_memory_restart"] = "1G"
		}
		n.Must("apply", fixture.WriteAppFile(t, []fixture.AppKeys{app}))
		all, err := n.Workers()
		if err = errors.Join(err, traffic.CheckAnswer(t, l.Client(true), n.URL(8080, "/"), "", "hello")); err != nil {
			t.Fatal(err)
		}
		if len(all) != 1 || (all[0].PID > 0) != limited {
			t.Errorf("with a limit: %v; workers: %+v", limited, all)
		}
	}
}

// Reused release folders contain the deployed files, even if the app has overwritten them. The app's changes are set aside.
func TestDeploysReuseFolders(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 1)
	n, dir := l.Cluster()[0], t.TempDir()
	fixture.WriteFile(t, dir+"/meshnode.yaml", "apps:\n  - {name: site, root: ., listen: 8080}\n")
	fixture.WriteFile(t, dir+"/a.txt", "as deployed")
	fixture.WriteFile(t, dir+"/b.txt", strings.Repeat("keeps the other files in different chunks\n", 10_000))
	glob := func(pattern string) []string {
		all, _ := filepath.Glob(filepath.Join(n.Dir, pattern))
		return all
	}
	expectVersion := func(version int) {
		t.Helper()
		for path, want := range map[string]string{"/a.txt": "as deployed", "/v.txt": fmt.Sprint("version ", version)} {
			if err := traffic.CheckAnswer(t, l.Client(true), n.URL(8080, path), "", want); err != nil {
				t.Fatal(err)
			}
		}
		lab.Eventually(t, 30*time.Second, func() error {
			if folders, ledgers := glob("releases/*/*"), glob("ledgers/*/*"); len(folders) > 2 || len(ledgers) > 2 {
				return fmt.Errorf("more than two releases: %v, %v", folders, ledgers)
			}
			return nil
		})
	}
	for version := 1; version <= 3; version++ {
		fixture.WriteFile(t, dir+"/v.txt", fmt.Sprint("version ", version))
		n.Must("deploy", dir)
		expectVersion(version)
		for _, file := range glob("releases/*/*/a.txt") {
			fixture.WriteFile(t, file, "by the app!")
		}
	}
	n.Must("rollback", "site", "1")
	expectVersion(1)
	if left := glob("left/*/*/a.txt"); len(left) != 2 {
		t.Errorf("of what the app wrote into two removed releases, this is kept: %v", left)
	}
}
