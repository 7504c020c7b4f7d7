package pages

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
)

func TestOldPageKeepsItsScripts(t *testing.T) {
	lab.Beside(t)
	for name, keys := range map[string]string{"program": programKeys, "root": rootKeys, "static": staticKeys} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t, 1, keys)
			n := s.nodes[0]
			s.build("1")
			for _, name := range []string{"prices.pdf", "assets/prices.pdf", "assets/offer-0a1b2c3d.html", "team-20260101.jpg"} {
				s.Write("public/"+name, "withdrawn")
			}
			s.Write("public/assets/key-0a1b2c3d4e5f.json", `{"private_key": "-----BEGIN PRIVATE KEY-----"}`)
			project.ExpectText(t, s.Deploy(0, "-settle", "0"), "shop: open pages keep their files in /assets/ for 24h after a deploy")
			s.release("2")
			s.expectScripts(n, "1", "2")
			for _, path := range []string{"/prices.pdf", "/assets/prices.pdf", "/assets/offer-0a1b2c3d.html", "/team-20260101.jpg",
				scriptURL("main", "1") + ".map", "/assets/../server.js", "/server.js", "/assets/key-0a1b2c3d4e5f.json"} {
				if a := s.get(n, path); a.status != http.StatusNotFound && !strings.Contains(a.body, "<title>2") {
					t.Errorf("%s: %+v", path, a)
				}
			}
			tag := s.get(n, scriptURL("cart", "1")).header.Get("Etag")
			s.expectStatus(n, scriptURL("cart", "1"), http.StatusNotModified, "If-None-Match: "+tag)
			if a := s.get(n, scriptURL("cart", "1")+"?v=1", "Range: bytes=3-6"); a.body != "cart" {
				t.Errorf("a range: %+v", a)
			}
			if a := s.get(n, "/assets/vendor-0a1b2c3d.js"); keys == programKeys && a.header.Get("X-Worker") != "2" {
				t.Errorf("a file of all releases was not sent by the app: %+v", a)
			}
		})
	}
}

// Every server serves the scripts of 13 releases, although the release history has only ten entries and a server keeps only two release
// folders.
func TestEveryServerKeepsManyReleases(t *testing.T) {
	s := newShop(t, 3, staticKeys+", rollout: { watch: 0 }")
	away := s.nodes[2]
	var versions []string
	for i := range 13 {
		versions = append(versions, fmt.Sprint(i))
		if s.release(versions[i]); i == 1 {
			away.Kill()
		}
	}
	away.Restart()
	s.awaitStatus(away, scriptURL("main", "12"), http.StatusOK)
	s.nodes[1].Must("upgrade", fixture.Another(t, "meshnode-next"))
	for _, n := range append(s.nodes, s.join(), s.join("-no-workers")) {
		s.expectScripts(n, versions...)
	}
}

func TestUpgradeLosesNoScript(t *testing.T) {
	s := newShop(t, 1, programKeys)
	s.release("1")
	s.release("2")
	defer s.startFetching("1")()
	for i := range 4 {
		s.N.Must("upgrade", fixture.Another(t, fmt.Sprint("meshnode-", i)))
	}
}

// The scripts of both releases stay available during rollbacks, even on a server that has no worker to keep a release in use.
func TestRollbacksLoseNoScript(t *testing.T) {
	lab.Beside(t)
	rollbacks := 4
	if suite.Full() {
		rollbacks = 60
	}
	for name, keys := range map[string]string{"program": programKeys, "root": rootKeys, "static": staticKeys} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t, 1, keys+", instances: 1, rollout: { watch: 0 }")
			if keys == rootKeys { // a program that serves the files too would hide a loss
				s.Write("server.js", "require('http').createServer((req, res) => res.end('the app')).listen(process.env.PORT || 3000);")
			}
			s.release("1")
			s.nodes = append(s.nodes, s.join("-no-workers"))
			s.release("2")
			defer s.startFetching("1", "2")()
			for i := 0; i < rollbacks && !t.Failed(); i++ {
				s.N.Must("rollback", "shop", fmt.Sprint(i+1))
			}
		})
	}
}

func TestScriptOfACrashingReleaseOutlastsTheRollback(t *testing.T) {
	s, crash := newShop(t, 1, programKeys+", instances: 1"), filepath.Join(t.TempDir(), "crash")
	s.release("1")
	s.Write("server.js", fmt.Sprintf("const check = () => require('fs').existsSync(%q) && process.exit(1);", crash)+
		"check(); setInterval(check, 20);"+shopServer)
	s.release("2")
	if err := os.WriteFile(crash, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	suite.Ready(t, s.N, 0, time.Minute)
	defer s.startFetching("2")()
	s.N.Must("rollback", "shop")
}

func TestDeploySuggestsNoFolderThatAnotherAppKeeps(t *testing.T) {
	s := newShop(t, 1, programKeys+" }, { name: api, script: server.js, hosts: [api.test], tls: off, env: { PORT: 3001 }")
	if r := s.release("1"); strings.Contains(r.Out+r.Err, "are not kept") {
		t.Errorf("got %s%s", r.Out, r.Err)
	}
}

func TestDamagedChunksAndLedgerComeFromAPeer(t *testing.T) {
	s := newShop(t, 2, programKeys)
	s.release("1")
	s.release("2")
	n := s.nodes[1]
	s.expectScripts(n, "1")
	damage := func(pattern string) {
		t.Helper()
		found, _ := filepath.Glob(filepath.Join(n.Dir, pattern))
		for _, file := range found {
			if err := os.WriteFile(file, []byte("damaged"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if len(found) == 0 {
			t.Fatal("nothing matches", pattern)
		}
	}
	damage("chunks/*/*")
	s.expectScripts(n, "1")
	n.Kill()
	damage("assets/shop")
	n.Restart()
	s.awaitStatus(n, "/", http.StatusOK)
	s.expectScripts(n, "1")
}

func TestScriptsEndWithTheirTime(t *testing.T) {
	s := newShop(t, 2, programKeys+", keep_assets: 6s")
	project.ExpectText(t, s.release("1"), "for 6s after a deploy")
	s.release("2", "-canary", "1")
	time.Sleep(7 * time.Second) // keep_assets must not count down during the canary
	s.N.Must("promote", "shop")
	late := s.join()
	s.expectScripts(late, "1")
	s.expectScripts(s.N, "1")
	for _, n := range append(s.nodes, late) {
		s.awaitStatus(n, scriptURL("cart", "1"), http.StatusNotFound)
		s.expectScripts(n, "2")
	}
	s.expectStatus(s.join(), scriptURL("cart", "1"), http.StatusNotFound)
}

func TestKeepAssetsZeroForgetsAll(t *testing.T) {
	s := newShop(t, 1, programKeys)
	s.release("1")
	s.release("2")
	s.expectScripts(s.N, "1")
	s.keys += ", keep_assets: 0"
	if r := s.release("3"); strings.Contains(r.Err+r.Out, "open pages") {
		t.Errorf("deploy says:\n%s%s", r.Err, r.Out)
	}
	s.expectStatus(s.N, scriptURL("cart", "1"), http.StatusNotFound)
	s.expectStatus(s.N, scriptURL("cart", "2"), http.StatusNotFound)
	s.keys = programKeys
	s.release("4")
	s.awaitStatus(s.N, scriptURL("cart", "3"), http.StatusNotFound) // release 3 had keep_assets: 0, so its files may be sensitive
	s.release("5")
	s.expectScripts(s.N, "4")
	s.expectStatus(s.N, scriptURL("cart", "1"), http.StatusNotFound)
}

func TestGuardsHoldForFormerScripts(t *testing.T) {
	const login = "Authorization: Basic YW5uOnNlY3JldA==" // ann:secret
	s := newShop(t, 1, programKeys+", headers: { X-Site: shop }, locations: { /assets: { basic_auth: { ann: secret } } }")
	s.release("1")
	s.release("2")
	old := scriptURL("cart", "1")
	for _, path := range []string{old, strings.Replace(old, "/assets/", "/%61ssets/", 1), strings.Replace(old, "s/", "s%2F", 1)} {
		s.expectStatus(s.N, path, http.StatusUnauthorized)
	}
	a := s.expectStatus(s.N, old, http.StatusOK, login)
	if a.header.Get("X-Site") != "shop" || strings.Contains(a.header.Get("Cache-Control"), "public") {
		t.Errorf("headers: %v", a.header)
	}
	s.keys = programKeys // without the guard, the files that it protected must go too
	project.ExpectText(t, s.release("3"), "no longer has basic_auth /assets")
	s.expectStatus(s.N, old, http.StatusNotFound)
	s.expectStatus(s.N, scriptURL("cart", "2"), http.StatusNotFound)
}

// A guard on /x.html does not cover the app's path /x, because only a site with root maps /x to x.html.
func TestGuardOfAPageLeavesTheAppsPathsOpen(t *testing.T) {
	s := newShop(t, 1, programKeys+", locations: { /api/version.html: { deny: all }, /index.html: { deny: all } }")
	s.release("1")
	s.expectStatus(s.N, "/api/version", http.StatusOK)
	s.expectStatus(s.N, "/", http.StatusOK)
}

func TestDeploySuggestsTheKeyAndPublishesNothing(t *testing.T) {
	s := newShop(t, 1, "script: server.js")
	project.ExpectText(t, s.release("1"), "assets: { /assets: public/assets }")
	s.release("2")
	s.expectStatus(s.N, scriptURL("cart", "1"), http.StatusNotFound)
	s.keys += ", assets: { /assets: pubic/assets }"
	project.ExpectText(t, s.release("3"), "the folder for /assets in assets has no deployed script")
}

func TestSPARefusesAMissingScript(t *testing.T) {
	s := newShop(t, 1, staticKeys+", error_pages: { 404: public/index.html }, "+
		"locations: { /assets: { headers: { Cache-Control: 'public, max-age=31536000, immutable' } } }")
	s.release("1")
	for _, c := range []struct {
		path, header, caching string
		status                int
	}{
		{"/assets/main-0a1b2c3d.js", "Accept: */*", "no-store", http.StatusNotFound},
		{"/assets/main.CSS?v=2", "Accept: text/css,*/*;q=0.1", "no-store", http.StatusNotFound},
		{"/fonts/a.woff2", "Accept: */*", "no-store", http.StatusNotFound},
		{"/loader", "Sec-Fetch-Dest: script", "no-store", http.StatusNotFound},
		{"/assets/main-0a1b2c3d.js", "Accept: text/html", "no-store", http.StatusOK},
		{"/packages/chart.js", "Accept: text/html", "no-store", http.StatusOK},
		{"/orders/7", "Accept: */*", "no-cache", http.StatusOK},
		{scriptURL("main", "1"), "Accept: */*", "public, max-age=31536000, immutable", http.StatusOK},
	} {
		if got := s.expectStatus(s.N, c.path, c.status, c.header).header.Values("Cache-Control"); len(got) != 1 || got[0] != c.caching {
			t.Errorf("%s, %s: Cache-Control %q, want %s", c.path, c.header, got, c.caching)
		}
	}
}

func TestClusterWithAnOlderServer(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 2)
	first := l.Host(1).Start()
	first.Voters(30*time.Second, 1, 1)
	older := l.Host(2).Prepare("-join", first.IP)
	older.Program = lab.Release(t, fixture.LastRelease())
	older.Restart()
	first.Voters(30*time.Second, 2, 1)
	s := newShopOn(t, l, []*lab.Node{first, older}, rootKeys)
	s.release("1")
	s.release("2")
	s.expectScripts(first, "1", "2")
	s.expectScripts(older, "1", "2")
}
