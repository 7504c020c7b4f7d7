package pages

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// catalogue names its release in each page, and makes each rendering differ.
const catalogue = `require('http').createServer((req, res) => {
  res.writeHead(200, { 'cache-control': 's-maxage=3600', 'cache-tag': 'products, page' + req.url.slice(1) });
  res.end(require('fs').readFileSync('VERSION') + ' ' + Math.random());
}).listen(3000);`

func TestPurgeReachesEveryServer(t *testing.T) {
	s := newShop(t, 3, "script: server.js, cache: true")
	s.Write("server.js", catalogue)
	s.release("1")
	// store returns the pages that the servers have in memory.
	store := func(path string) map[string]bool {
		pages := make(map[string]bool)
		for _, n := range s.nodes {
			lab.Eventually(t, 30*time.Second, func() error {
				a := s.get(n, path)
				if pages[a.body] = true; a.header.Get("Cache-Status") != "meshnode; hit" {
					return fmt.Errorf("%s%s: %+v", n.Name, path, a)
				}
				return nil
			})
		}
		return pages
	}
	for _, what := range [][]string{{"/1"}, {"https://shop.test/1?a=b"}, {"-tag", "page1"}, {"-tag", "products"}, nil} {
		before := store("/1")
		s.nodes[1].Must("purge", append([]string{"shop"}, what...)...)
		for _, n := range s.nodes {
			if a := s.expectStatus(n, "/1", http.StatusOK); before[a.body] {
				t.Errorf("%s still has the page after: purge shop %q", n.Name, what)
			}
		}
	}
	expectRelease := func(version string) {
		for page := range store("/2") {
			if page[:1] != version {
				t.Errorf("with the release %s, a visitor gets %q", version, page)
			}
		}
	}
	expectRelease("1")
	s.release("2")
	expectRelease("2")
	s.N.Must("rollback", "shop")
	expectRelease("1")
}
