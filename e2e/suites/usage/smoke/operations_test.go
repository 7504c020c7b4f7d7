package smoke

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/node/portable/api"
)

const secret = "s3cret-of-the-shop"

func TestOperatingACluster(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	runSteps(t, []step{
		{"form a cluster", s.formCluster}, {"import a certificate", s.importCertificate}, {"deploy a project", s.deployProject},
		{"scale", s.scale}, {"restart a crashed worker", s.restartCrashedWorker}, {"upgrade a node", s.upgradeNode},
		{"drain a server", s.drainServer}, {"restore a snapshot", s.restoreSnapshot}, {"lose the leader", s.loseLeader},
	})
}

func wantText(t *testing.T, what, got string, want ...string) {
	t.Helper()
	for _, w := range want {
		if !strings.Contains(got, w) {
			t.Errorf("%s lacks %q:\n%s", what, w, got)
		}
	}
}

// awaitOutput repeats a command until its output contains text exactly the given number of times.
func awaitOutput(t *testing.T, n *lab.Node, text string, times int, command ...string) {
	t.Helper()
	lab.Eventually(t, waitTimeout, func() error {
		if r := n.Run(command[0], command[1:]...); r.Code != 0 || strings.Count(r.Out, text) != times {
			return fmt.Errorf("%v does not print %q %d times:\n%s%s", command, text, times, r.Out, r.Err)
		}
		return nil
	})
}

// awaitWorkers waits until n sees count workers of an app, all ready and accepted by ok.
func awaitWorkers(t *testing.T, n *lab.Node, app string, count int, ok func(api.WorkerStatus) bool) (workers []api.WorkerStatus) {
	t.Helper()
	lab.Eventually(t, waitTimeout, func() (err error) {
		if workers, err = n.Workers(); err != nil {
			return err
		}
		workers = slices.DeleteFunc(workers, func(w api.WorkerStatus) bool { return w.App != app })
		if len(workers) != count || slices.ContainsFunc(workers, func(w api.WorkerStatus) bool { return w.Status != "ready" || !ok(w) }) {
			return fmt.Errorf("want %d other workers of %s: %+v", count, app, workers)
		}
		return nil
	})
	return workers
}

func anyWorker(api.WorkerStatus) bool { return true }

// awaitStatus polls until ok accepts the status, because a status omits servers that respond slowly.
func awaitStatus(t *testing.T, n *lab.Node, what string, ok func(api.Status) bool) (status api.Status) {
	t.Helper()
	lab.Eventually(t, waitTimeout, func() (err error) {
		if status, err = n.Status(); err == nil && !ok(status) {
			err = fmt.Errorf("want %s: %+v", what, status)
		}
		return err
	})
	return status
}

func awaitWarning(t *testing.T, n *lab.Node, code string) {
	t.Helper()
	awaitStatus(t, n, "the warning "+code, func(status api.Status) bool {
		return slices.ContainsFunc(status.Warnings, func(w api.Warning) bool { return w.Code == code })
	})
}

func (s *shop) node(name string) *lab.Node {
	return s.nodes[slices.IndexFunc(s.nodes, func(n *lab.Node) bool { return n.Name == name })]
}

func (s *shop) expectVersion(t *testing.T, want string) {
	t.Helper()
	for _, n := range s.nodes {
		lab.Eventually(t, waitTimeout, func() error {
			a, err := lab.Get(s.client(true), "https://"+n.IP+":8443/")
			if err == nil && a.Version != want {
				err = fmt.Errorf("through %s, version %q answers, want %q", n.Name, a.Version, want)
			}
			return err
		})
	}
}

// deployProject adds a step, a single worker, a secret and a shared path.
func (s *shop) deployProject(t *testing.T) {
	app, err := os.ReadFile(lab.App(t, "plain.js"))
	if err != nil {
		t.Fatal(err)
	}
	s.write(t, "server.js", string(app)+"console.log('the shop has started');\n")
	s.write(t, "migrate.sh", "echo the migration has run\n")
	s.write(t, "mailer.sh", "exec sleep 3600\n")
	s.write(t, "meshnode.yaml", `apps:
  - { name: migrate, script: migrate.sh, total: 1, autorestart: false }
  - { name: shop, script: server.js, instances: 1, tls: manual, own_port: true, hosts: [`+strings.Join(s.hosts(), ", ")+`],
      env: { APP_VERSION: two }, secret_env: { TOKEN: `+secret+` }, shared_paths: [uploads] }
  - { name: mailer, script: mailer.sh, total: 1 }
`)
	s.nodes[0].Must("deploy", s.dir)
	s.expectVersion(t, "two")
	const script = "echo $TOKEN on $MESHNODE_NODE; echo kept >uploads/a; exit 7"
	r := s.nodes[0].Run("exec", "shop", "-node", s.nodes[1].Name, "--", "sh", "-c", script)
	if wantText(t, "exec", r.Out, secret+" on "+s.nodes[1].Name); r.Code != 7 {
		t.Errorf("exec ends with %d, want 7: %s", r.Code, r.Err)
	}
}

// showHistory checks logs, releases, audit and metrics on a server other than the one that received the deploy.
func (s *shop) showHistory(t *testing.T) {
	n := s.nodes[1]
	awaitOutput(t, n, "the migration has run", 1, "logs", "migrate")
	awaitOutput(t, n, "the shop has started", len(s.nodes), "logs", "shop", "-grep", "has started")
	wantText(t, "releases", n.Must("releases", "shop").Out, "refused", "APP_VERSION")
	wantText(t, "audit", n.Must("audit").Out, "deploy", "reload", "exec")
	described := n.Must("describe", "shop", "-json").Out
	if wantText(t, "describe", described, "TOKEN", "shop.test"); strings.Contains(described, secret) {
		t.Errorf("describe shows the secret:\n%s", described)
	}
	metrics := "http://127.0.0.1:7947/metrics"
	if !s.lab.Spaces() {
		metrics = n.URL(7947, "/metrics")
	}
	onServer := &http.Client{Transport: &http.Transport{DialContext: n.DialContext, DisableKeepAlives: true}, Timeout: waitTimeout}
	response, err := onServer.Get(metrics)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	wantText(t, "/metrics", string(text), `meshnode_app_requests_total{app="shop",status="2xx"}`,
		`meshnode_app_workers_ready{app="shop"} 1`)
}

func (s *shop) scale(t *testing.T) {
	before := s.pids(t)
	s.nodes[2].Must("scale", "shop", "+1")
	want := 2 * len(s.nodes)
	awaitStatus(t, s.nodes[2], "twice the workers", func(status api.Status) bool {
		return slices.ContainsFunc(status.Apps, func(a api.AppStatus) bool {
			return a.App == "shop" && a.Workers == want && a.Ready == want
		})
	})
	s.underLoad(t, func() { s.nodes[2].Must("scale", "shop", "1") })
	awaitWorkers(t, s.nodes[0], "shop", len(s.nodes), func(w api.WorkerStatus) bool { return before[w.PID] })
}

func (s *shop) restartCrashedWorker(t *testing.T) {
	crashed := awaitWorkers(t, s.nodes[0], "mailer", 1, anyWorker)[0]
	if err := syscall.Kill(crashed.PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	awaitWorkers(t, s.nodes[0], "mailer", 1, func(w api.WorkerStatus) bool { return w.PID != crashed.PID && w.Restarts == 1 })
	for _, n := range s.nodes {
		awaitOutput(t, n, "ended by signal 9", 1, "events", "mailer")
	}
}

func (s *shop) upgradeNode(t *testing.T) {
	before, n := s.pids(t), s.nodes[1]
	process := n.Inner()
	s.underLoad(t, func() { n.Must("upgrade", lab.Binary(t)) })
	awaitWorkers(t, n, "shop", len(s.nodes), func(w api.WorkerStatus) bool { return before[w.PID] })
	lab.Eventually(t, waitTimeout, func() error {
		if now := n.Inner(); now == 0 || now == process {
			return fmt.Errorf("the node was process %d, and is %d", process, now)
		}
		return nil
	})
}

func (s *shop) drainServer(t *testing.T) {
	server := awaitWorkers(t, s.nodes[0], "mailer", 1, anyWorker)[0].Node
	elsewhere := func(w api.WorkerStatus) bool { return w.Node != server }
	s.underLoad(t, func() { s.nodes[0].Must("drain", "-yes", server) })
	awaitWorkers(t, s.nodes[0], "shop", len(s.nodes)-1, elsewhere)
	awaitWorkers(t, s.nodes[0], "mailer", 1, elsewhere)
	awaitWarning(t, s.nodes[2], "drained")
	s.nodes[0].Must("drain", "-undo", server)
	awaitWorkers(t, s.nodes[0], "shop", len(s.nodes), anyWorker)
}

func (s *shop) restoreSnapshot(t *testing.T) {
	file := filepath.Join(t.TempDir(), "shop.snap")
	s.nodes[2].Must("snapshot", "save", file)
	s.nodes[2].Must("delete", "mailer")
	awaitWorkers(t, s.nodes[0], "mailer", 0, anyWorker)
	s.nodes[0].Must("snapshot", "restore", "-yes", file)
	awaitWorkers(t, s.nodes[0], "mailer", 1, anyWorker)
}

func (s *shop) rollBack(t *testing.T) {
	s.nodes[0].Must("change", "shop", "-env", "APP_VERSION=three", "-settle", "0s")
	s.expectVersion(t, "three")
	s.underLoad(t, func() { s.nodes[1].Must("rollback", "shop") })
	s.expectVersion(t, "two")
	wantText(t, "the shared file", s.nodes[2].Must("exec", "shop", "-node", s.nodes[1].Name, "--", "cat", "uploads/a").Out, "kept")
	awaitOutput(t, s.nodes[0], "the migration has run", 1, "logs", "migrate")
}

func (s *shop) loseLeader(t *testing.T) {
	lost := s.node(awaitStatus(t, s.nodes[0], "a leader", func(status api.Status) bool { return status.Leader != "" }).Leader)
	lost.Kill()
	s.nodes = slices.DeleteFunc(s.nodes, func(n *lab.Node) bool { return n == lost })
	for _, n := range s.nodes {
		awaitWarning(t, n, "server_failed")
		awaitStatus(t, n, "a new leader", func(status api.Status) bool {
			return status.Quorum && status.Leader != "" && status.Leader != lost.Name
		})
	}
	s.expectVersion(t, "two")
	s.nodes[0].Must("stop", "mailer")
	s.nodes[1].Must("force-leave", "-yes", lost.Name)
	awaitOutput(t, s.nodes[0], `"failed"`, 0, "members", "-json")
}
