package deploys

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
)

// ordersApp keeps an order count in a file. Like lowdb, it writes a new file and renames it over the old one.
const ordersApp = `const fs = require('fs');
const read = () => Number(fs.existsSync('orders.json') ? fs.readFileSync('orders.json', 'utf8') : 0);
require('http').createServer((req, res) => {
  if (req.url === '/order') { fs.writeFileSync('orders.json.tmp', String(read() + 1)); fs.renameSync('orders.json.tmp', 'orders.json'); }
  res.end(read() + ' orders on ' + process.env.MESHNODE_NODE);
}).listen(3000);
`

// getFromAny tries the nodes in order and returns the first non-empty response body.
func getFromAny(c *http.Client, path string, nodes ...*lab.Node) (string, error) {
	var lastErr error
	for _, n := range nodes {
		res, err := c.Get(n.URL(3000, path))
		if err != nil {
			lastErr = err
			continue
		}
		text, err := io.ReadAll(res.Body)
		res.Body.Close()
		if err == nil && len(text) > 0 {
			return string(text), nil
		}
		lastErr = fmt.Errorf("%s: %d, %w", n.Name, res.StatusCode, err)
	}
	return "", lastErr
}

// newShop returns an empty project that is deployed through n.
func newShop(t *testing.T, n *lab.Node) *suite.Shop {
	return &suite.Shop{T: t, Dir: filepath.Join(t.TempDir(), "shop"), N: n}
}

// orderLedger counts the orders that the app must still have.
type orderLedger struct {
	t      *testing.T
	client *http.Client
	nodes  []*lab.Node
	placed int
}

// verify waits until the app responds, fails the test if an order is missing, and returns the server that runs the app.
func (l *orderLedger) verify(when string) (server string) {
	l.t.Helper()
	lab.Eventually(l.t, 30*time.Second, func() error {
		got, err := getFromAny(l.client, "/", l.nodes...)
		if want := fmt.Sprint(l.placed, " orders on "); err == nil && !strings.HasPrefix(got, want) {
			l.t.Fatalf("%s: %q, want %d orders", when, got, l.placed)
		}
		_, server, _ = strings.Cut(got, " on ")
		return err
	})
	return server
}

func (l *orderLedger) placeOrders() {
	l.t.Helper()
	for range 3 {
		if _, err := getFromAny(l.client, "/order", l.nodes...); err != nil {
			l.t.Fatal(err)
		}
		l.placed++
	}
}

// An app with one worker and a shared file loses no data through deploys, a broken release, a rollback and a server restart. While its
// server is down, the app waits instead of moving.
func TestDeploysKeepData(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	s, ledger := newShop(t, nodes[0]), &orderLedger{t: t, client: l.Client(true), nodes: nodes}
	s.Write("server.js", ordersApp)
	if r := s.Deploy(0, "-total", "1", "-shared", "orders.json"); !strings.Contains(r.Out+r.Err, "is pinned") {
		t.Errorf("%s%s", r.Out, r.Err)
	}
	home := ledger.verify("deployed")
	for i := range 3 {
		ledger.placeOrders()
		s.Write("server.js", ordersApp+"// "+fmt.Sprint(i))
		s.N = nodes[i]
		s.Deploy(0)
		ledger.verify("deployed again")
	}
	ledger.placeOrders()
	s.Write("server.js", "throw new Error('no settings')")
	s.Deploy(2)
	ledger.verify("a release that does not start")
	ledger.placeOrders()
	nodes[2].Must("rollback", "shop", "1")
	ledger.verify("rolled back")
	ledger.placeOrders()

	idx := slices.IndexFunc(nodes, func(n *lab.Node) bool { return n.Name == home })
	ledger.nodes = slices.Delete(slices.Clone(nodes), idx, idx+1)
	if err := nodes[idx].Stop(20 * time.Second); err != nil {
		t.Fatal(err)
	}
	lab.Eventually(t, 20*time.Second, func() error {
		if out := ledger.nodes[0].Must("status").Out; !strings.Contains(out, "is pinned there") {
			return fmt.Errorf("nothing says why it does not run:\n%s", out)
		}
		return nil
	})
	nodes[idx].Restart()
	if server := ledger.verify("its server was restarted"); server != home {
		t.Errorf("it runs on %s, and its data is on %s", server, home)
	}
}

// When the server that received an app's files and ran its only worker is killed, another eligible server already has the files.
func TestFilesOfALostServer(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	c := l.Client(true)
	s := newShop(t, nodes[0])
	const bot = "require('http').createServer((req, res) => res.end('bot %d on ' + process.env.MESHNODE_NODE)).listen(3000)"
	s.Write("server.js", fmt.Sprintf(bot, 1))
	s.Deploy(0, "-n", "bot", "-total", "1", "-on-node", nodes[0].Name+","+nodes[1].Name)
	body, err := getFromAny(c, "/", nodes...)
	if err != nil {
		t.Fatal(err)
	}
	idx := slices.IndexFunc(nodes, func(n *lab.Node) bool { return strings.HasSuffix(body, " on "+n.Name) })
	next := nodes[1-idx]
	s.N = nodes[idx]
	s.Write("server.js", fmt.Sprintf(bot, 2))
	s.Deploy(0, "-n", "bot")
	lab.Eventually(t, 10*time.Second, func() error {
		if !strings.Contains(next.Output(), "the files of a release are kept for later: app=bot release=2") {
			return errors.New("the other server does not have them")
		}
		return nil
	})
	nodes[idx].Kill()
	lab.Eventually(t, 40*time.Second, func() error {
		got, err := getFromAny(c, "/", next, nodes[2])
		if err == nil && got != "bot 2 on "+next.Name {
			err = fmt.Errorf("%q", got)
		}
		return err
	})
}
