package faults

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

// ordersShop stores an order for a POST, and counts the orders of an item for any request. It is given pg's path and its version.
const ordersShop = `const pool = new (require(%q).Pool)({ connectionString: 'postgres://postgres@127.0.0.1:5432/postgres', max: 2 });
pool.on('error', () => {});
require('http').createServer(async (req, res) => {
  const item = new URL(req.url, 'http://shop').searchParams.get('item');
  try {
    if (req.method === 'POST') await pool.query('insert into orders values ($1)', [item]);
    const { rows } = await pool.query('select count(*)::int from orders where item = $1', [item]);
    res.end(JSON.stringify({ node: process.env.MESHNODE_NODE, version: '%d', orders: rows[0].count }));
  } catch (err) {
    res.writeHead(500).end(err.message);
  }
}).listen(3000);`

// databaseFile takes PostgreSQL's programs, its folder and its server. All servers see that folder, as they would a network disk.
const databaseFile = `apps:
  - name: db
    script: exec %s/postgres -D data -k %s -p $PORT -N 500
    user: postgres
    port: 127.0.0.1:5432
    total: 1
    on: { nodes: [%s] }
    stop_signal: SIGINT
    drain_timeout: 1s
`

// A node with clients reports its load at the full pace for 5 s, so visiting all at once would saturate a small machine.
const visitInterval = 400 * time.Millisecond

// largeApps are a shop and a sticky site on every server, and a database and a site that have one worker each.
type largeApps struct {
	*large
	shop     *suite.Shop
	version  int // of the shop's newest release
	database string
	orders   map[*lab.Node]int // by the server through which they came
	browsers []browser
}

// browser is a client whose cookies must give it the same answer through every server.
type browser struct {
	path    string
	cookies []*http.Cookie
	want    shopAnswer
}

type shopAnswer struct {
	lab.Answer
	Orders int `json:"orders"`
}

func startLargeApps(c *large) *largeApps {
	programs, _ := filepath.Glob("/usr/lib/postgresql/*/bin") // the pattern is valid
	if len(programs) == 0 {
		c.t.Skip("needs: apt-get install postgresql")
	}
	_, followers := suite.LeaderOf(c.t, c.nodes)
	first, dir := c.nodes[0], lab.AppDir(c.t)
	a := &largeApps{large: c, shop: &suite.Shop{T: c.t, Dir: filepath.Join(c.t.TempDir(), "shop"), N: first}, database: followers[6].Name}
	a.orders = make(map[*lab.Node]int)
	as := "runuser -u postgres -- " + programs[0]
	fixture.RunShell(c.t, dir, "chmod o+x .. && chown postgres . && "+as+"/initdb -A trust -N data && "+
		"echo 'create table orders (item text)' | "+as+"/postgres --single -D data postgres")
	first.Must("apply", fixture.WriteFile(c.t, dir+"/meshnode.yaml", fmt.Sprintf(databaseFile, programs[0], dir, a.database)))
	first.Must("start", "-n", "single", "-total", "1", "-mode", "port", "-path", "/single", fixture.GoProgram(c.t))
	first.Must("start", "-n", "sticky", "-i", "1", "-mode", "port", "-path", "/sticky", "-sticky", "cookie", fixture.GoProgram(c.t))
	a.shop.Write("package.json", `{"name": "shop", "scripts": {"start": "node server.js"}}`)
	a.deployShop()
	return a
}

func (a *largeApps) deployShop(flags ...string) {
	a.version++
	a.shop.Write("server.js", fmt.Sprintf(ordersShop, lab.App(a.t, "node_modules/pg"), a.version))
	a.shop.Deploy(0, append(flags, "-i", "1", "-path", "/orders")...)
	a.awaitWorkers()
}

// awaitWorkers asks once a second, because each answer costs a call to every server.
func (a *largeApps) awaitWorkers() {
	pace := time.Tick(time.Second)
	lab.Eventually(a.t, 3*time.Minute, func() error {
		<-pace
		workers, err := a.nodes[0].Workers()
		for _, w := range workers {
			if w.Status != api.WorkerReady || (w.App == "db" && w.Node != a.database) {
				return fmt.Errorf("%s is %s on %s", w.App, w.Status, w.Node)
			}
		}
		return errors.Join(err, suite.AtLeast(len(workers), 2*len(a.nodes)+2))
	})
}

// startCanary also opens the sessions that later visits check: one of each release, and two of the sticky site.
func (a *largeApps) startCanary() {
	a.deployShop("-canary", "10%")
	leader, followers := suite.LeaderOf(a.t, a.nodes)
	a.browsers = nil
	for _, version := range []int{a.version - 1, a.version} {
		a.openSession(a.nodes[0], "/orders", func(got shopAnswer) bool { return got.Version == fmt.Sprint(version) })
	}
	for _, entry := range []*lab.Node{followers[1], followers[len(followers)-2]} {
		a.openSession(entry, "/sticky", func(got shopAnswer) bool { return got.Node != leader.Name }) // the leader will be killed
	}
}

func (a *largeApps) openSession(entry *lab.Node, path string, isWanted func(shopAnswer) bool) {
	lab.Eventually(a.t, time.Minute, func() error {
		got, cookies, err := a.ask(http.MethodGet, entry, path, nil)
		if err != nil || len(cookies) == 0 || !isWanted(got) {
			return fmt.Errorf("%s gives %+v with the cookies %v: %w", path, got, cookies, err)
		}
		a.browsers = append(a.browsers, browser{path, cookies, got})
		return nil
	})
}

func (a *largeApps) promoteCanary() {
	begun := time.Now()
	result := a.nodes[0].RunLong(a.shop.Dir, "promote", "shop")
	if result.Code != 0 {
		a.t.Fatalf("promote: %+v", result)
	}
	a.row("the canary is promoted", "in %.0f s", time.Since(begun).Seconds())
}

func (a *largeApps) moveDatabase() {
	_, followers := suite.LeaderOf(a.t, a.nodes)
	a.database = followers[len(followers)-4].Name
	a.nodes[0].Must("change", "db", "-on-node", a.database)
	a.awaitWorkers()
}

// listStatefulServers names the servers whose restart would rightly end a session.
func (a *largeApps) listStatefulServers() (names []string) {
	for _, b := range a.browsers {
		if b.path == "/sticky" {
			names = append(names, b.want.Node)
		}
	}
	return names
}

// visitAll repeats no request: the first one through a server must work.
func (a *largeApps) visitAll(when string) {
	errs := make([]error, len(a.nodes))
	pace := time.Tick(visitInterval)
	var all sync.WaitGroup
	for i, n := range a.nodes {
		<-pace
		a.orders[n]++
		orders := a.orders[n]
		all.Go(func() { errs[i] = a.visit(n, orders) })
	}
	all.Wait()
	good := 0
	for i, err := range errs {
		if err != nil {
			a.t.Errorf("%s, through %s: %v", when, a.nodes[i].Name, err)
			continue
		}
		good++
	}
	a.row("every request works "+when, "through %d of %d servers", good, len(a.nodes))
}

// visit orders the server's own item once more. Its count shows that the orders of earlier visits are still there.
func (a *largeApps) visit(n *lab.Node, want int) error {
	item := "/orders?item=" + n.Name
	before, _, readErr := a.ask(http.MethodGet, n, item, nil)
	_, _, writeErr := a.ask(http.MethodPost, n, item, nil)
	_, _, singleErr := a.ask(http.MethodGet, n, "/single", nil)
	errs := []error{readErr, writeErr, singleErr}
	if before.Orders != want-1 {
		errs = append(errs, fmt.Errorf("%d earlier orders, want %d", before.Orders, want-1))
	}
	for _, b := range a.browsers {
		got, _, err := a.ask(http.MethodGet, n, b.path+"?item="+n.Name, b.cookies)
		isRight := got.Version == b.want.Version && got.Orders == want
		if b.path == "/sticky" {
			isRight = got.PID == b.want.PID
		}
		if err != nil || !isRight {
			errs = append(errs, fmt.Errorf("%s with the session of %+v gives %+v: %w", b.path, b.want.Answer, got, err))
		}
	}
	return errors.Join(errs...)
}

func (a *largeApps) ask(method string, n *lab.Node, path string, cookies []*http.Cookie) (got shopAnswer, _ []*http.Cookie, _ error) {
	request, err := http.NewRequestWithContext(a.t.Context(), method, n.URL(80, path), nil)
	if err != nil {
		return got, nil, err
	}
	request.Header.Set("Accept", "text/html") // only browsers get a canary's cookie
	for _, cookie := range cookies {
		request.AddCookie(cookie)
	}
	res, err := a.l.Client(true).Do(request)
	if err != nil {
		return got, nil, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		return got, nil, fmt.Errorf("%s %s: %s %q %w", method, path, res.Status, strings.TrimSpace(string(body)), err)
	}
	err = json.Unmarshal(body, &got)
	return got, res.Cookies(), err
}
