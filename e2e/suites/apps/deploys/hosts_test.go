package deploys

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

const (
	shopSite = shopApp + ", instances: 1, hosts: [shop.test], tls: off"
	apiSite  = "name: api, script: server.js, instances: 1, hosts: [shop.test], paths: [/api], tls: off, " +
		"env: { PORT: 3001, GREETING: api }"
	unknownSite = "no site of this name"
)

// awaitSite waits until a server's answer for a host contains want. Routes follow the configuration within moments.
func awaitSite(p *project.Project, n *lab.Node, host, path, want string) {
	p.T.Helper()
	lab.Eventually(p.T, 30*time.Second, func() error {
		got, err := traffic.AskSite(p.T.Context(), p.Lab, n.URL(80, path), host)
		if got != want && (want != unknownSite || !strings.Contains(got, want)) {
			return fmt.Errorf("%s%s answers %q, want %q: %w", host, path, got, want, err)
		}
		return nil
	})
}

func listHosts(t *testing.T, n *lab.Node, args ...string) (hosts []api.Host) {
	t.Helper()
	err := json.Unmarshal([]byte(n.Must("host", append([]string{"list", "-json"}, args...)...).Out), &hosts)
	if err != nil {
		t.Fatal(err)
	}
	return hosts
}

func expectRefusal(t *testing.T, r lab.Result, text string) {
	t.Helper()
	if r.Code == 0 || !strings.Contains(r.Err, text) {
		t.Errorf("exit %d, want a refusal with %q:\n%s%s", r.Code, text, r.Out, r.Err)
	}
}

func TestAddedHostsOutlastDeploysAndRollbacks(t *testing.T) {
	p, nodes := newProject(t, 1, shopSite, apiSite)
	const host = "xn--bcher-kva.test"
	p.Release("1", 0, "-settle", "0")
	project.ExpectText(t, p.N.Must("host", "add", "shop", "Bücher.TEST."), host+" is a host of shop")
	p.N.Must("host", "add", "shop", host)
	awaitSite(p, nodes[0], host, "/", "1")
	awaitSite(p, nodes[0], host, "/api", "1api")
	awaitSite(p, nodes[0], "shop.test", "/", "1")

	p.Release("2", 0, "-settle", "0")
	awaitSite(p, nodes[0], host, "/", "2")
	p.N.Must("rollback", "shop")
	awaitSite(p, nodes[0], host, "/", "1")

	p.Release("3", 0, "-settle", "0", "-stage", "staging")
	if hosts := listHosts(t, p.N, "shop-staging"); len(hosts) != 1 || hosts[0].Added {
		t.Errorf("the stage has %+v", hosts)
	}
	expectRefusal(t, p.N.Run("host", "add", "shop-staging", host), host+" belongs to shop")
	awaitSite(p, nodes[0], host, "/", "1")

	p.Apps(strings.Replace(shopSite, "name: shop", "name: store", 1), apiSite)
	p.Release("4", 0, "-settle", "0")
	awaitSite(p, nodes[0], host, "/", "4")
	project.ExpectText(t, p.N.Must("host", "remove", "store", host, "other.test"), host+" is removed", "other.test was not added")
	awaitSite(p, nodes[0], host, "/", unknownSite)
	expectRefusal(t, p.N.Run("host", "remove", "store", "shop.test"), "take it out of the app file")
}

func TestAddedHostsReturnWithASnapshot(t *testing.T) {
	p, nodes := newProject(t, 1, shopSite)
	p.Release("1", 0, "-settle", "0")
	p.N.Must("host", "add", "shop", "a.test", "b.test", "c.test")
	file := filepath.Join(t.TempDir(), "snapshot")
	p.N.Must("snapshot", "save", file)
	project.ExpectText(t, p.N.Must("delete", "shop"), "the added hosts of shop (3) are removed with it")
	p.N.Must("start", "-n", "blog", "-i", "1", "-host", "b.test", "-tls", "off", lab.App(t, "plain.js"))
	expectRefusal(t, p.N.Run("snapshot", "restore", "-yes", file), "b.test belongs to blog")
	awaitSite(p, nodes[0], "a.test", "/", "1")
	awaitSite(p, nodes[0], "c.test", "/", "1")
}

func TestHostsCertificateChangesOnlyItsProjectsHosts(t *testing.T) {
	p, nodes := newProject(t, 2, shopSite)
	p.Release("1", 0, "-settle", "0")
	p.N.Must("start", "-n", "blog", "-i", "1", "-host", "*.blog.test", "-tls", "off", lab.App(t, "plain.js"))
	p.N.Must("host", "add", "blog", "diary.test")
	cert := filepath.Join(t.TempDir(), "signup.pem")
	nodes[1].Must("operator", "create", "-role", "hosts", "-project", "shop", "-out", cert, "signup")
	remote := func(args ...string) lab.Result {
		c := nodes[0].Command(lab.Binary(t), slices.Concat(args, []string{"-addr", nodes[1].IP + ":7946", "-cert", cert})...)
		var out, errs strings.Builder
		c.Stdout, c.Stderr = &out, &errs
		_ = c.Run() // the exit code tells
		return lab.Result{Code: c.ProcessState.ExitCode(), Out: out.String(), Err: errs.String()}
	}

	const signups = 8
	results := make(chan lab.Result)
	for i := range signups { // each domain twice
		go func() { results <- remote("host", "add", "-json", "shop", fmt.Sprintf("c%d.test", i/2)) }()
	}
	for range signups {
		project.ExpectText(t, <-results, `"state": "ready"`)
	}
	for _, n := range nodes {
		awaitSite(p, n, "c3.test", "/", "1")
	}
	project.ExpectText(t, remote("host", "add", "shop", "pr-78.shop.test"), "kept for a preview")
	project.ExpectText(t, remote("host", "remove", "shop", "c0.test", "diary.test"), "c0.test is removed", "diary.test was not added")
	if out := remote("host", "list").Out; strings.Count(out, ".test") != signups/2 || strings.Contains(out, "blog") {
		t.Errorf("want the three added hosts of shop and its own:\n%s", out)
	}

	expectRefusal(t, remote("host", "add", "shop", "diary.test"), "diary.test belongs to another site")
	expectRefusal(t, remote("host", "add", "shop", "ann.blog.test"), "ann.blog.test belongs to another site")
	expectRefusal(t, remote("host", "add", "shop", "*.test"), "is a wildcard")
	for _, args := range [][]string{{"host", "add", "blog", "x.test"}, {"host", "remove", "blog", "diary.test"}, {"host", "list", "blog"},
		{"stop", "shop"}, {"env", "shop"}} {
		expectRefusal(t, remote(args...), "is limited to the hosts of shop")
	}
	expectRefusal(t, p.N.Run("change", "blog", "-host", "c1.test"), "meshnode host remove shop c1.test")
	p.Apps(strings.Replace(shopSite, "[shop.test]", "[shop.test, diary.test]", 1))
	project.ExpectText(t, p.Release("2", 2), "diary.test belongs to blog")
}

// The app runs the code of the manual.
func TestAppAddsADomainAtASignup(t *testing.T) {
	p, nodes := newProject(t, 1, shopSite)
	page, err := os.ReadFile("../../../../docs/sites.md")
	if err != nil {
		t.Fatal(err)
	}
	_, code, _ := strings.Cut(string(page), "```js\n")
	code, _, _ = strings.Cut(code, "```")
	p.Write("server.js", strings.Replace(code, "'meshnode'", "'"+lab.Binary(t)+"'", 1)+`
require('http').createServer((q, s) => {
  if (q.url === '/') return s.end(q.headers.host)
  addDomain(q.url.slice(1)).then((host) => s.end(host.state), (err) => s.end(err.stderr))
}).listen(3000)`)
	p.Release("1", 0, "-settle", "0")
	certificate := p.N.Must("operator", "create", "-role", "hosts", "-project", "shop", "-ttl", "8760h", "-out", "-", "signup").Out
	variable := "MESHNODE_CERT=" + strings.TrimSpace(certificate)
	change := p.N.RunBy("env", variable, lab.Binary(t), "change", "shop", "-secret-env", "MESHNODE_CERT")
	if change.Code != 0 {
		t.Fatal(change.Out, change.Err)
	}
	awaitSite(p, nodes[0], "shop.test", "/customer.test", api.HostReady)
	awaitSite(p, nodes[0], "customer.test", "/", "customer.test")
}

func TestSiteHasThousandsOfHosts(t *testing.T) {
	p, nodes := newProject(t, 1, shopSite)
	p.Release("1", 0, "-settle", "0")
	hosts := make([]string, 10_000)
	for i := range hosts {
		hosts[i] = fmt.Sprintf("c%d.shop.test", i)
	}
	for batch := range slices.Chunk(hosts, spec.MaxHostsPerChange) {
		p.N.Must("host", append([]string{"add", "shop"}, batch...)...)
	}
	begun := time.Now()
	p.N.Must("host", "add", "shop", "last.test")
	awaitSite(p, nodes[0], "last.test", "/", "1")
	suite.CheckTime(t, "adding a host", time.Since(begun), time.Second)
	awaitSite(p, nodes[0], hosts[299], "/", "1")
	if listed, starts := len(listHosts(t, p.N, "shop")), p.Recorded("starts"); listed != len(hosts)+2 || len(starts) != 1 {
		t.Errorf("%d hosts, and the starts %v", listed, starts)
	}

	p.Apps("name: shop, script: server.js, tls: off, hosts: [" + strings.Join(hosts[:300], ", ") + "]")
	expectRefusal(t, p.N.RunIn(p.Dir, lab.Binary(t), "deploy"), "meshnode host add")
}
