package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
)

// awaitWorkers waits until the ready workers are the given ones, each as app@server.
func awaitWorkers(t *testing.T, n *lab.Node, want string) {
	t.Helper()
	lab.Eventually(t, 30*time.Second, func() error {
		workers, err := n.Workers()
		var got []string
		for _, w := range workers {
			if w.Status == "ready" {
				got = append(got, w.App+"@"+w.Node)
			}
		}
		if slices.Sort(got); strings.Join(got, " ") != want {
			return fmt.Errorf("the workers are %v, want %s: %w", got, want, err)
		}
		return nil
	})
}

func TestDrainAndLeave(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes, app := l.Cluster(), lab.App(t, "release.js")
	p := project.New(t, l, nodes[0], "name: shop, script: "+"release.js, args: '3000', shared_paths: [uploads]")
	p.Write("release.js", fmt.Sprintf("require(%q)", app))
	p.Deploy(0, "-settle", "0")
	nodes[0].Must("start", "-settle", "0", "-n", "db", "-total", "1", "-pinned", "-on-node", "h2", app, "--", "3100")
	nodes[0].Must("start", "-settle", "0", "-n", "bot", "-total", "1", "-on-node", "h2", app, "--", "3200")
	nodes[0].Must("change", "bot", "-on-node", "h2,h3")
	awaitWorkers(t, nodes[0], "bot@h2 db@h2 shop@h1 shop@h2 shop@h3")

	load := suite.LoadOn(t, 100, l, nodes)
	project.ExpectText(t, nodes[0].Must("drain", "h2"), "db is pinned to h2", "h2 runs no workers")
	awaitWorkers(t, nodes[0], "bot@h3 shop@h1 shop@h3")
	p.Release("2", 0)
	if r := nodes[0].Run("change", "db", "-env", "A=b"); r.Code != 2 || !strings.Contains(r.Err, "because h2 is drained") {
		t.Errorf("a release of the pinned app: exit %d\n%s", r.Code, r.Err)
	}
	suite.Lost(t, "a drain and a deploy", load)
	if err := nodes[1].Stop(time.Minute); err != nil {
		t.Fatal(err)
	}
	nodes[1].Restart()
	suite.AwaitOutput(t, nodes[0], "h2 is drained, and runs no workers; db is pinned there", "status")
	awaitWorkers(t, nodes[0], "bot@h3 shop@h1 shop@h3")
	nodes[2].Must("drain", "-undo", "h2")
	awaitWorkers(t, nodes[0], "bot@h3 db@h2 shop@h1 shop@h2 shop@h3")

	nodes[1].Must("exec", "-node", "h2", "shop", "--", "sh", "-c", "mkdir -p uploads && echo 1 >uploads/photo")
	project.ExpectText(t, nodes[1].Must("leave"), "db is pinned to h2", "only h2 has what shop has written there to uploads")
	nodes[0].Must("delete", "shop")
	project.ExpectText(t, nodes[2].Must("leave"), "only h3 has the files in its shared/shop")
}

// The first change is made before the other servers exist, and the second one a moment before its server dies.
func TestAuditLogOutlivesItsServer(t *testing.T) {
	lab.Beside(t)
	l := lab.New(t, 3)
	first := l.Host(1).Start()
	first.Voters(30*time.Second, 1, 1)
	first.Must("set", "idle_timeout=1h")
	second := l.Host(2).Start("-join", first.IP+":7946")
	l.Host(3).Start("-join", first.IP+":7946").Voters(30*time.Second, 3, 3)
	suite.AwaitOutput(t, second, "idle_timeout=1h", "audit")
	if out := second.Must("audit").Out; strings.Count(out, "idle_timeout=1h") != 1 {
		t.Errorf("the change is not there once:\n%s", out)
	}
	first.Must("set", "idle_timeout=2h")
	first.Kill()
	lab.Eventually(t, time.Minute, func() error {
		if r := second.Run("force-leave", "h1"); r.Code != 0 {
			return fmt.Errorf("force-leave: %s", r.Err)
		}
		return nil
	})
	project.ExpectText(t, second.Must("audit"), "idle_timeout=1h", "idle_timeout=2h")
}
