package smoke

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/traffic"
)

// waitTimeout limits each wait for an event. It is long because other packages are built and tested at the same time.
const waitTimeout = time.Minute

func TestMain(m *testing.M) {
	code := m.Run()
	lab.Cleanup()
	os.Exit(code)
}

// shop is a project and the cluster that it is deployed to.
type shop struct {
	lab   *lab.Lab
	nodes []*lab.Node
	dir   string
	tls   *tls.Config
}

func newShop(t *testing.T) *shop {
	lab.NeedNode(t)
	return &shop{lab: lab.New(t, 3), dir: t.TempDir()}
}

// step is one part of a test. Each builds on the previous one, so that all share one cluster.
type step struct {
	name string
	run  func(*testing.T)
}

func runSteps(t *testing.T, steps []step) {
	for _, step := range steps {
		t.Log(step.name)
		if step.run(t); t.Failed() {
			return
		}
	}
}

func TestFromThreeServersToASite(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	runSteps(t, []step{
		{"form a cluster", s.formCluster}, {"deploy", s.deploy}, {"serve TLS", s.serveTLS},
		{"reload under load", s.reload}, {"refuse a broken release", s.refuseBrokenRelease},
		{"deploy a project", s.deployProject}, {"show what has happened", s.showHistory}, {"roll back", s.rollBack},
	})
}

func (s *shop) formCluster(*testing.T) {
	s.nodes = s.lab.Cluster()
	s.nodes[0].Must("set", "node_mirror=off") // without root, the nodes could reach the internet
	s.nodes[0].Voters(waitTimeout, 3, 3)
	s.nodes[1].Must("set", "http_port=8080", "https_port=8443")
}

func (s *shop) write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// expect waits until every server answers for the site, and each worker has answered through it.
func (s *shop) expect(t *testing.T, scheme string, port int) {
	t.Helper()
	for _, n := range s.nodes {
		lab.Eventually(t, waitTimeout, func() error {
			workers, err := lab.Many(s.client(false), fmt.Sprintf("%s://%s:%d/?ms=20", scheme, n.IP, port), 24, 12)
			if err == nil && len(workers) < len(s.nodes) {
				err = fmt.Errorf("through %s, only %v have answered", n.Name, workers)
			}
			return err
		})
	}
}

func (s *shop) client(newConns bool) *http.Client {
	c := s.lab.Client(newConns)
	c.Transport.(*http.Transport).TLSClientConfig = s.tls
	return c
}

func (s *shop) hosts() []string {
	hosts := []string{"shop.test"}
	for _, n := range s.nodes {
		hosts = append(hosts, n.IP)
	}
	return hosts
}

func (s *shop) deploy(t *testing.T) {
	app, err := os.ReadFile(lab.App(t, "plain.js"))
	if err != nil {
		t.Fatal(err)
	}
	s.write(t, "server.js", string(app))
	s.write(t, "meshnode.yaml",
		"apps: [{ name: shop, script: server.js, instances: 1, tls: manual, own_port: true, hosts: ["+strings.Join(s.hosts(), ", ")+"] }]")
	s.nodes[2].Must("deploy", s.dir)
	for _, n := range s.nodes {
		lab.Eventually(t, waitTimeout, func() error {
			page, err := traffic.AskSite(t.Context(), s.lab, n.URL(8080, "/"), "shop.test")
			if !strings.Contains(page, "waiting for its HTTPS certificate") {
				return fmt.Errorf("without a certificate, %s gives %q: %w", n.Name, page, err)
			}
			return nil
		})
	}
}

func (s *shop) importCertificate(t *testing.T) {
	dir := t.TempDir()
	s.tls = &tls.Config{RootCAs: lab.SelfSigned(t, dir, "shop.test"), ServerName: "shop.test"}
	s.nodes[0].Must("cert", "import", filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"))
}

func (s *shop) serveTLS(t *testing.T) {
	s.importCertificate(t)
	s.expect(t, "https", 8443)
}

// underLoad runs a change while clients ask the site and the app's own port at every server. No request may fail.
func (s *shop) underLoad(t *testing.T, change func()) {
	t.Helper()
	var urls []string
	for _, n := range s.nodes {
		urls = append(urls, "https://"+n.IP+":8443/", n.URL(3000, "/"))
	}
	load := lab.StartLoad(50, []*http.Client{s.client(true), s.client(false)}, urls)
	sendMore := func() {
		want := load.Sent() + 24
		lab.Eventually(t, waitTimeout, func() error {
			if sent := load.Sent(); sent < want {
				return fmt.Errorf("%d of %d requests were sent", sent, want)
			}
			return nil
		})
	}
	sendMore()
	change()
	sendMore()
	if sent, failed, _ := load.Stop(); len(failed) > 0 {
		t.Errorf("%d of %d requests have failed, the first: %s", len(failed), sent, failed[0])
	}
}

func (s *shop) pids(t *testing.T) map[int]bool {
	t.Helper()
	pids := make(map[int]bool)
	for _, w := range awaitWorkers(t, s.nodes[0], "shop", len(s.nodes), anyWorker) {
		pids[w.PID] = true
	}
	return pids
}

// keptWorkers sends one request to each server and counts the responses from workers in before.
func (s *shop) keptWorkers(t *testing.T, before map[int]bool) (kept int) {
	t.Helper()
	for _, n := range s.nodes {
		a, err := lab.Get(s.client(true), n.URL(3000, "/"))
		if err != nil {
			t.Fatal(err)
		}
		if before[a.PID] {
			kept++
		}
	}
	return kept
}

func (s *shop) reload(t *testing.T) {
	before := s.pids(t)
	s.underLoad(t, func() { s.nodes[1].Must("reload", "shop") })
	if kept := s.keptWorkers(t, before); kept > 0 {
		t.Errorf("%d old workers still answer", kept)
	}
}

func (s *shop) refuseBrokenRelease(t *testing.T) {
	before := s.pids(t)
	s.write(t, "server.js", "throw new Error('a broken release')\n")
	s.underLoad(t, func() {
		if r := s.nodes[0].Run("deploy", s.dir); r.Code != 2 || !strings.Contains(r.Err, "a broken release") {
			t.Errorf("exit code %d\n%s", r.Code, r.Err)
		}
	})
	if kept := s.keptWorkers(t, before); kept != len(s.nodes) {
		t.Errorf("only %d answers came from the workers of the good release", kept)
	}
}
