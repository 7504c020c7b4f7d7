package sites

import (
	"net/http"
	"strings"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

func newGuardedShop(t *testing.T, keys string) *project.Project {
	t.Helper()
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	return project.New(t, l, l.Cluster()[0], "name: shop, script: server.js, instances: 1, rollout: { watch: 0 }, "+keys)
}

func expectGuarded(p *project.Project, host, path, password string, want int) {
	p.T.Helper()
	status, body := getPage(p.T, p.Lab, p.N.URL(80, path), host, password)
	if status != want {
		p.T.Errorf("%s%s with the password %q gets %d, want %d: %s", host, path, password, status, want, body)
	}
}

func TestLocationsKeepTheGuardsAroundThem(t *testing.T) {
	p := newGuardedShop(t, `hosts: [shop.test], tls: off, locations: {
      /admin: { basic_auth: { ann: sesame } }, /admin/upload: { max_body: 50M }, /admin/health: { basic_auth: false },
      /office: { allow: [192.168.0.0/16] }, /office/login: { deny: [192.168.0.7] } }`)
	p.Release("1", 0, "-settle", "0")
	expectGuarded(p, "shop.test", "/admin/upload", "", http.StatusUnauthorized)
	expectGuarded(p, "shop.test", "/admin/upload", "sesame", http.StatusOK)
	expectGuarded(p, "shop.test", "/admin/health", "", http.StatusOK)
	expectGuarded(p, "shop.test", "/office/login", "", http.StatusForbidden)
}

func TestNewSiteWaitsForItsCertificate(t *testing.T) {
	p := newGuardedShop(t, "hosts: [shop.example.com], basic_auth: { ann: sesame }")
	p.N.Must("set", "acme_ca=https://127.0.0.1:1/directory")
	p.Release("1", 0, "-settle", "0")
	expectGuarded(p, "shop.example.com", "/", "", http.StatusServiceUnavailable)
	expectGuarded(p, "shop.example.com", "/", "sesame", http.StatusServiceUnavailable)

	t.Log("behind a proxy that ends TLS")
	p.Apps("name: shop, script: server.js, instances: 1, hosts: [shop.example.com], trusted_proxies: [127.0.0.1]")
	p.Release("1", 0, "-settle", "0")
	for scheme, want := range map[string]string{"https": "1", "http": "waiting for its HTTPS certificate"} {
		got, err := p.N.Command("curl", "-s", "-H", "Host: shop.example.com", "-H", "X-Forwarded-Proto: "+scheme, "127.0.0.1").Output()
		if !strings.Contains(string(got), want) {
			t.Errorf("a visitor by %s gets %q, %v", scheme, got, err)
		}
	}

	p.Apps("name: shop, script: server.js, instances: 1, hosts: [shop.example.com], tls: off, proxy_protocol: true")
	project.ExpectText(t, p.Release("2", 2), "could claim any address", "trusted_proxies")
	p.Apps("name: shop, script: server.js, instances: 1, hosts: [shop.example.com], tls: off")
	p.Release("1", 0, "-settle", "0")
	expectGuarded(p, "shop.example.com", "/", "", http.StatusOK)
}

const linkPreview = `require('http').createServer((q, r) =>
  fetch('http://127.0.0.1:' + q.url.slice(1), { headers: { connection: 'close' } })
  .then((answer) => answer.text()).then((text) => r.end(text), () => r.end('refused'))).listen(4000);`

func TestClosedPortRefusesOtherProjects(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	for _, isolation := range []string{"on", "off"} {
		t.Run("isolation "+isolation, func(t *testing.T) {
			l := lab.New(t, 1)
			l.NeedIsolation()
			n, shop := l.Cluster()[0], writeSelfCaller(t, "shop")
			n.Must("set", "isolation="+isolation)
			deployFolder(t, n, shop)
			const rates = "require('http').createServer((q, r) => r.end('rates')).listen(5000)"
			service := fixture.WriteFiles(t, map[string]string{"server.js": rates})
			deployFolder(t, n, service, "-n", "rates", "-i", "1", "server.js")
			blog := fixture.WriteFiles(t, map[string]string{"server.js": linkPreview})
			deployFolder(t, n, blog, "-n", "blog", "-i", "1", "-host", "blog.test", "-tls", "off", "server.js")
			expectPreview := func(port, want string) {
				t.Helper()
				got, err := traffic.AskSite(t.Context(), l, n.URL(80, "/"+port), "blog.test")
				if got != want {
					t.Errorf("at port %s the blog gets %q, want %q: %v", port, got, want, err)
				}
			}
			expectPreview("3000", "refused")
			expectPreview("5000", "rates")
			if r := n.Run("exec", "blog", "--", "curl", "-s", "--interface", n.IP, "127.0.0.1:3000"); r.Out != "" {
				t.Errorf("from the server's own address, the blog gets %q", r.Out)
			}
			expectSelfCalls(t, l, n, "shop.test", "shop")
			awaitPortOwner(t, n, "shop.")

			suite.AwaitOutput(t, n, "meshnode change shop -caller blog", "status")
			n.Must("change", "shop", "-caller", "blog")
			expectPreview("3000", "shop.")
			fixture.WriteFile(t, shop+"/new.txt", "")
			deployFolder(t, n, shop)
			n.Must("upgrade", lab.Binary(t))
			expectPreview("3000", "shop.")
			n.Must("change", "shop", "-caller", "")
			expectPreview("3000", "refused")
		})
	}
}

func TestRollbackKeepsSecurity(t *testing.T) {
	site := func(password, secrets string) string {
		return "hosts: [shop.test], tls: off, locations: { /admin: { basic_auth: { ann: " + password + " } } }, " +
			"secret_env: { " + secrets + " }"
	}
	const app = "name: shop, script: server.js, instances: 1, rollout: { watch: 0 }, "
	p := newGuardedShop(t, site("leaked", "GREETING: -leaked, OLD_KEY: needed"))
	expect := func(page, valid, invalid string) {
		t.Helper()
		if status, body := getPage(t, p.Lab, p.N.URL(80, "/admin"), "shop.test", valid); body != page {
			t.Errorf("with the password %s: %d %q, want %q", valid, status, body, page)
		}
		expectGuarded(p, "shop.test", "/admin", invalid, http.StatusUnauthorized)
	}
	p.Release("1", 0, "-settle", "0")
	p.Apps(app + site("fresh", "GREETING: -fresh"))
	p.Release("2", 0, "-settle", "0")
	project.ExpectText(t, p.N.Must("rollback", "shop"), "keeps its current GREETING", "without its removed OLD_KEY", "-old-secrets")
	expect("1-fresh", "fresh", "leaked")
	project.ExpectText(t, p.N.Must("exec", "shop", "--", "sh", "-c", "echo ${OLD_KEY-removed}"), "removed")

	t.Log("a refused deploy, and the undoing of a change, restore everything")
	p.Apps(app + site("third", "GREETING: -third"))
	p.Release("3-breaks-shop", 2)
	expect("1-fresh", "fresh", "third")
	p.N.Must("change", "shop", "-secret-env", "GREETING=-typo")
	p.N.Must("rollback", "shop")
	expect("1-fresh", "fresh", "leaked")

	t.Log("a deploy of the same files is no change")
	p.Apps(app + site("fourth", "GREETING: -fourth"))
	p.Release("1", 0, "-settle", "0")
	p.N.Must("rollback", "shop")
	expect("1-fourth", "fourth", "fresh")

	p.N.Must("rollback", "-old-secrets", "shop", "1")
	expect("1-leaked", "leaked", "fresh")
	project.ExpectText(t, p.N.Must("exec", "shop", "--", "printenv", "OLD_KEY"), "needed")
}
