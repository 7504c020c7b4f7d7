package monitoring

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/browser"
)

// openShop starts a site whose only worker is on the last server, and opens its page on the first.
func openShop(t *testing.T, servers int) (*cluster, *browser.Page) {
	t.Helper()
	browser.Need(t)
	lab.Beside(t)
	c := startCluster(t, servers)
	c.nodes[0].Must("start", "-n", "shop", "-i", "1", "-on-node", fmt.Sprint("h", servers), "-host", "shop.test", "-tls", "off",
		"-settle", "0", lab.App(t, "twelve.js"))
	url, _ := c.startDashboard(c.nodes[0])
	return c, browser.Open(t, c.Host(1), url+"#app=shop&span=5m")
}

func (c *cluster) visit(paths ...string) {
	var requests sync.WaitGroup
	for _, path := range paths {
		requests.Go(func() { get(c.t.Context(), c.Client(true), c.nodes[0].URL(80, path), "shop.test") })
	}
	requests.Wait()
}

func TestPageSaysWhatItCannotKnow(t *testing.T) {
	c, page := openShop(t, 3)
	c.nodes[0].Must("start", "-n", "hello", "-i", "1", "-settle", "0", "-env", "PORT=3001", lab.App(t, "slowable.js"))
	c.visit("/checkout")
	page.Await("#tables", "GET /checkout")
	failure := page.Evaluate(`document.querySelector('#tables a[href*=failure]').hash`)
	page.Evaluate(`location.hash = 'app=hello'`)
	page.Await("h1", "hello is well")
	page.Await("#tables", "hello has no hosts")

	c.nodes[1].Kill()
	c.nodes[2].Kill()
	page.Await("#problem", "The figures lack h2, h3")
	if headline := page.Text("h1"); strings.Contains(headline, "well") {
		t.Errorf("with two servers lost, the page leads with %q", headline)
	}
	page.Await("#findings, #headline", "majority|h2.* has failed")

	page.Evaluate(fmt.Sprintf("location.hash = %q", failure))
	page.Await("#failure", "cannot be read")

	page.Evaluate(`location.hash = ''`)
	page.Await("#tables", "Servers")
	c.nodes[0].Kill()
	page.Await("h1", "No answer from the cluster")
	if text := page.Text("#tables"); text != "" {
		t.Errorf("the page still describes the servers:\n%s", text)
	}
}

func TestPageLeadsToTheRest(t *testing.T) {
	c, page := openShop(t, 1)
	paths := []string{"/report", "/checkout"}
	for _, name := range strings.Fields("about blog cart deals faq help jobs news press") {
		for range 10 {
			paths = append(paths, "/"+name)
		}
	}
	c.visit(append(paths, "/talk")...)
	page.Await("#tables", "(?s)GET /report.*and 4 more")
	page.Follow("#tables", "and 4 more")
	page.Await("#tables", "(?s)(GET /.*){12}Show fewer")

	if logs := page.Text("#logs"); strings.Contains(logs, "line 1 of") {
		t.Fatalf("the logs are not cut:\n%s", logs)
	}
	page.Follow("#logs", "Older lines")
	page.Await("#logs", "line 1 of the talk")

	c.visit("/crash")
	page.Follow("#events", "Its output")
	page.Await("#failure", "Error: the cart is gone")

	c.nodes[0].Run("change", "shop", "-env", "BROKEN=1")
	page.Await("#tables", "(?s)Releases.*refused.*the release is broken")
	page.Follow("#events", `and \d+ more`)
	page.Await("#events", "(?s)the release is broken.*the cart is gone.*Show fewer")
}

func TestKeyboardOpensAndClosesAFailure(t *testing.T) {
	c, page := openShop(t, 1)
	c.visit("/checkout")
	page.Follow("#tables", "GET /checkout")
	page.Await("#failure:focus", "no payment provider")
	c.visit("/checkout") // the route's link now leads to this one
	page.Await("#failure", `Last failures: \S+ \S+`)
	page.Press("Escape")
	page.Await("#tables a:focus", "GET /checkout")
	page.Await("#failure", "^$")

	for _, malformed := range []string{`{"time":`, `null`, `{"time":"2026-01-01T00:00:00Z"}`} {
		page.Evaluate(fmt.Sprintf("location.hash = new URLSearchParams({ app: 'shop', failure: %q })", malformed))
		page.Await("#failure", "This link is incomplete")
		page.Await("h1", "shop")
		page.Press("Escape")
		page.Await("#failure", "^$")
	}
}

func TestEventsKeepTheirTimeAndTheirWorst(t *testing.T) {
	_, page := openShop(t, 1)
	page.Await("h1", "shop is well")
	page.Evaluate(`globalThis.at = (seconds, event) =>
		({ time: new Date(Date.now() - 1000 * seconds).toISOString(), app: 'shop', ...event })`)
	group := page.Evaluate(`el('div', {}, drawEvents({ events: [at(9, { kind: 'job', severity: 'warning', text: 'has failed' }),
		at(1, { kind: 'job', text: 'has run' })] }, readView())).textContent`)
	if !strings.Contains(group, "has failed and 1 more") {
		t.Errorf("the group is not named after its worst: %s", group)
	}

	// The axis ends one step of 5 s from now, and shows 300 s.
	marks := page.Evaluate(`[...timeAxis([], '5m', [at(10, { code: 'released', release: 2 }), at(4, { severity: 'warning' }),
		at(1, { severity: 'critical' })]).querySelectorAll('[text-anchor=middle]:has(title)')]
		.map((mark) => Math.round(parseFloat(mark.getAttribute('x')) * 3)).join(' ')`)
	want := fmt.Sprint(300-5-10, 300-5-4, 300-5-1)
	if marks != want {
		t.Errorf("the marks are at the seconds %s, want %s", marks, want)
	}
}
