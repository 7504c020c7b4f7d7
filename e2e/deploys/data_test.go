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
	"meshnode/e2e/suite"
)

// orders is an app that keeps them in a file, as lowdb does: it writes a new one and renames that over the old one.
const orders = `const fs = require('fs');
const read = () => Number(fs.existsSync('orders.json') ? fs.readFileSync('orders.json', 'utf8') : 0);
require('http').createServer((req, res) => {
  if (req.url === '/order') { fs.writeFileSync('orders.json.tmp', String(read() + 1)); fs.renameSync('orders.json.tmp', 'orders.json'); }
  res.end(read() + ' orders on ' + process.env.MESHNODE_NODE);
}).listen(3000);
`

// answerOf is what an app says at the first server that reaches it.
func answerOf(c *http.Client, path string, nodes ...*lab.Node) (string, error) {
	var last error
	for _, n := range nodes {
		res, err := c.Get(n.URL(3000, path))
		if err != nil {
			last = err
			continue
		}
		text, err := io.ReadAll(res.Body)
		res.Body.Close()
		if err == nil && len(text) > 0 {
			return string(text), nil
		}
		last = fmt.Errorf("%s: %d, %w", n.Name, res.StatusCode, err)
	}
	return "", last
}

// shopOf is a project with one script, deployed from n.
func shopOf(t *testing.T, n *lab.Node) *suite.Shop {
	return &suite.Shop{T: t, Dir: filepath.Join(t.TempDir(), "shop"), N: n}
}

// ledger knows how many orders an app must have.
type ledger struct {
	t     *testing.T
	c     *http.Client
	nodes []*lab.Node
	made  int
}

// has waits until the app answers, and returns the server that it runs on. Never may an order be missing.
func (l *ledger) has(why string) (on string) {
	l.t.Helper()
	lab.Eventually(l.t, 30*time.Second, func() error {
		got, err := answerOf(l.c, "/", l.nodes...)
		if want := fmt.Sprint(l.made, " orders on "); err == nil && !strings.HasPrefix(got, want) {
			l.t.Fatalf("%s: %q, want %d orders", why, got, l.made)
		}
		_, on, _ = strings.Cut(got, " on ")
		return err
	})
	return on
}

func (l *ledger) order() {
	l.t.Helper()
	for range 3 {
		if _, err := answerOf(l.c, "/order", l.nodes...); err != nil {
			l.t.Fatal(err)
		}
		l.made++
	}
}

// TestDeploysKeepData takes an app with one worker and a shared file through deploys, a rollback, a release that does not start, and the restart of its server: no order is lost, and
// it waits for the server that has them.
func TestDeploysKeepData(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	s, all := shopOf(t, nodes[0]), &ledger{t: t, c: l.Client(true), nodes: nodes}
	s.Write("server.js", orders)
	if r := s.Deploy(0, "-total", "1", "-shared", "orders.json"); !strings.Contains(r.Out+r.Err, "is pinned") {
		t.Errorf("%s%s", r.Out, r.Err)
	}
	home := all.has("deployed")
	for i := range 3 {
		all.order()
		s.Write("server.js", orders+"// "+fmt.Sprint(i))
		s.N = nodes[i]
		s.Deploy(0)
		all.has("deployed again")
	}
	all.order()
	s.Write("server.js", "throw new Error('no settings')")
	s.Deploy(2)
	all.has("a release that does not start")
	all.order()
	nodes[2].Must("rollback", "shop", "1")
	all.has("rolled back")
	all.order()

	at := slices.IndexFunc(nodes, func(n *lab.Node) bool { return n.Name == home })
	all.nodes = slices.Delete(slices.Clone(nodes), at, at+1)
	if err := nodes[at].Stop(20 * time.Second); err != nil {
		t.Fatal(err)
	}
	lab.Eventually(t, 20*time.Second, func() error {
		if out := all.nodes[0].Must("status").Out; !strings.Contains(out, "is pinned there") {
			return fmt.Errorf("nothing says why it does not run:\n%s", out)
		}
		return nil
	})
	nodes[at].Restart()
	if on := all.has("its server was restarted"); on != home {
		t.Errorf("it runs on %s, and its data is on %s", on, home)
	}
}

// TestFilesOfALostServer kills the server that was given the files of an app and ran its only worker: another one that may run it has them.
func TestFilesOfALostServer(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	c := l.Client(true)
	s := shopOf(t, nodes[0])
	const bot = "require('http').createServer((req, res) => res.end('bot %d on ' + process.env.MESHNODE_NODE)).listen(3000)"
	s.Write("server.js", fmt.Sprintf(bot, 1))
	s.Deploy(0, "-n", "bot", "-total", "1", "-on-node", nodes[0].Name+","+nodes[1].Name)
	said, err := answerOf(c, "/", nodes...)
	if err != nil {
		t.Fatal(err)
	}
	at := slices.IndexFunc(nodes, func(n *lab.Node) bool { return strings.HasSuffix(said, " on "+n.Name) })
	next := nodes[1-at]
	s.N = nodes[at]
	s.Write("server.js", fmt.Sprintf(bot, 2))
	s.Deploy(0, "-n", "bot")
	lab.Eventually(t, 10*time.Second, func() error {
		if !strings.Contains(next.Output(), "the files of a release are kept for later: app=bot release=2") {
			return errors.New("the other server does not have them")
		}
		return nil
	})
	nodes[at].Kill()
	lab.Eventually(t, 40*time.Second, func() error {
		got, err := answerOf(c, "/", next, nodes[2])
		if err == nil && got != "bot 2 on "+next.Name {
			err = fmt.Errorf("%q", got)
		}
		return err
	})
}
