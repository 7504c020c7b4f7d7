package pages

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// App file keys for three kinds of shop: a program that serves its own files, a program with a root folder, and a static site.
const (
	programKeys = "script: server.js, assets: { /assets: public/assets }"
	rootKeys    = "script: server.js, root: public"
	staticKeys  = "root: public, spa: true"
)

// shopServer sets X-Worker on files, so a test can tell whether the app's headers apply. Its pages are cacheable, as in Next.js.
const shopServer = `const fs = require('fs'), version = fs.readFileSync('VERSION', 'utf8');
if (version.endsWith('broken')) throw new Error('no settings');
require('http').createServer((req, res) => {
  if (req.url === '/api/version') return res.end(version);
  if (version.endsWith('refused') && req.url === '/api/orders') return res.writeHead(500).end();
  if (req.url === '/api/orders') return res.end('[]');
  fs.readFile('public' + (req.url === '/' ? '/index.html' : req.url), (err, body) => {
    if (err) return res.writeHead(404).end('not found');
    const type = req.url === '/' ? { 'content-type': 'text/html', 'cache-control': 's-maxage=3600' }
      : { 'content-type': 'text/javascript' };
    res.writeHead(200, { 'x-worker': version, ...type }).end(body);
  });
}).listen(process.env.PORT || 3000);`

// shop is a site whose page refers to two scripts with hashed names.
type shop struct {
	suite.Shop
	lab    *lab.Lab
	nodes  []*lab.Node
	client *http.Client
	keys   string
}

func newShop(t *testing.T, servers int, keys string) *shop {
	t.Helper()
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, servers)
	return newShopOn(t, l, l.Cluster(), keys)
}

func newShopOn(t *testing.T, l *lab.Lab, nodes []*lab.Node, keys string) *shop {
	t.Helper()
	s := &shop{suite.Shop{T: t, Dir: filepath.Join(t.TempDir(), "shop"), N: nodes[0]}, l, nodes, l.Client(false), keys}
	s.Write("server.js", shopServer)
	return s
}

func scriptURL(name, version string) string {
	return fmt.Sprintf("/assets/%s-a1%x.js", name, sha256.Sum256([]byte(version)))[:len("/assets/-")+len(name)+8] + ".js"
}

// build replaces the public folder, as a bundler does.
func (s *shop) build(version string) {
	s.T.Helper()
	if err := os.RemoveAll(filepath.Join(s.Dir, "public")); err != nil {
		s.T.Fatal(err)
	}
	main, cart := scriptURL("main", version), scriptURL("cart", version)
	s.Write("public"+main, "// main "+version)
	s.Write("public"+cart, "// cart "+version)
	s.Write("public"+main+".map", "{}")
	s.Write("public/assets/vendor-0a1b2c3d.js", "// vendor")
	s.Write("public/index.html", fmt.Sprintf("<!doctype html><title>%s</title><script src=%s></script><link href=%s>", version, main, cart))
	s.Write("VERSION", version)
	s.Write("meshnode.yaml", "apps: [{ name: shop, hosts: [shop.test], tls: off, "+s.keys+" }]\n")
}

func (s *shop) release(version string, args ...string) lab.Result {
	s.T.Helper()
	s.build(version)
	return s.Deploy(0, append([]string{"-settle", "0"}, args...)...)
}

// join adds a server and waits until it serves the site.
func (s *shop) join(flags ...string) *lab.Node {
	s.T.Helper()
	n := s.lab.AddHost().Start(append([]string{"-join", s.nodes[0].IP}, flags...)...)
	s.awaitStatus(n, "/", http.StatusOK)
	return n
}

type response struct {
	status int
	header http.Header
	body   string
}

// get sends a request with headers such as "Accept: text/html". On an error, the status is 0 and the body is the error text.
func (s *shop) get(n *lab.Node, path string, headers ...string) response {
	return s.getURL(n.URL(80, path), headers...)
}

func (s *shop) getURL(url string, headers ...string) response {
	req, err := http.NewRequestWithContext(s.T.Context(), http.MethodGet, url, nil)
	if err != nil {
		return response{body: err.Error()}
	}
	if req.URL.Port() != "7947" {
		req.Host = "shop.test"
	}
	for _, line := range headers {
		name, value, _ := strings.Cut(line, ": ")
		req.Header.Add(name, value)
	}
	res, err := s.client.Do(req)
	if err != nil {
		return response{body: err.Error()}
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		return response{body: err.Error()}
	}
	return response{res.StatusCode, res.Header, string(body)}
}

func (s *shop) expectStatus(n *lab.Node, path string, want int, headers ...string) response {
	s.T.Helper()
	a := s.get(n, path, headers...)
	if a.status != want {
		s.T.Errorf("%s%s: status %d, want %d: %.80q", n.Name, path, a.status, want, a.body)
	}
	return a
}

func (s *shop) awaitStatus(n *lab.Node, path string, want int) {
	s.T.Helper()
	lab.Eventually(s.T, 40*time.Second, func() error {
		if a := s.get(n, path); a.status != want {
			return fmt.Errorf("%s%s: status %d, want %d: %.80q", n.Name, path, a.status, want, a.body)
		}
		return nil
	})
}

// expectScripts checks, without retrying, that a server serves the lazy script of each version.
func (s *shop) expectScripts(n *lab.Node, versions ...string) {
	s.T.Helper()
	for _, v := range versions {
		a := s.get(n, scriptURL("cart", v))
		if a.status != http.StatusOK || a.body != "// cart "+v || !strings.HasPrefix(a.header.Get("Content-Type"), "text/javascript") {
			s.T.Errorf("%s, the script of version %s: %+v", n.Name, v, a)
		}
	}
}

// startFetching runs expectScripts in a loop, with four clients per server, until stop is called.
func (s *shop) startFetching(versions ...string) (stop func()) {
	ctx, cancel := context.WithCancel(s.T.Context())
	var clients sync.WaitGroup
	s.client = s.lab.Client(true)
	for i := range 4 * len(s.nodes) {
		clients.Go(func() {
			for ctx.Err() == nil && !s.T.Failed() {
				s.expectScripts(s.nodes[i%len(s.nodes)], versions...)
			}
		})
	}
	return func() {
		cancel()
		clients.Wait()
	}
}
