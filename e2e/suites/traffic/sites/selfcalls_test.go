package sites

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/project"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

const selfCaller = `const { execFile } = require('child_process');
const get = (host) => fetch('http://' + host).then((answer) => answer.text());
const ways = {
  '/address': () => get('127.0.0.1:' + server.address().port),
  '/literal': () => get('localhost:3000'),
  '/ipv6': () => get('[::1]:3000'),
  '/child': () => new Promise((done) => execFile('env', ['-i', 'curl', '-sS', '0.0.0.0:3000'], (error, out) => done(error ?? out))),
};
const server = require('http').createServer(async (q, r) => {
  if (q.url === '/away') return r.writeHead(302, { location: 'http://localhost:3000/here' }).end();
  r.end(ways[q.url] ? String(await ways[q.url]().catch((error) => error.cause)) : process.env.MESHNODE_APP + '.');
}).listen(3000);`

func writeSelfCaller(t *testing.T, name string) string {
	t.Helper()
	return fixture.WriteFiles(t, map[string]string{"server.js": selfCaller, "package.json": fmt.Sprintf(`{"name": %q}`, name),
		"meshnode.yaml": fmt.Sprintf("apps: [{name: %[1]s, script: server.js, instances: 1, hosts: [%[1]s.test], tls: off}]", name)})
}

func deployFolder(t *testing.T, n *lab.Node, dir string, flags ...string) lab.Result {
	t.Helper()
	r := n.RunIn(dir, lab.Binary(t), append([]string{"deploy", "-settle", "0"}, flags...)...)
	if r.Code != 0 {
		t.Fatalf("exit code %d\n%s%s", r.Code, r.Out, r.Err)
	}
	return r
}

func expectSelfCalls(t *testing.T, l *lab.Lab, n *lab.Node, host, app string) {
	t.Helper()
	for _, way := range []string{"/address", "/literal", "/ipv6", "/child"} {
		got, err := traffic.AskSite(t.Context(), l, n.URL(80, way), host)
		if got != app+"." {
			t.Errorf("%s calls itself by %s, and gets %q, %v", app, way, got, err)
		}
	}
}

// awaitPortOwner waits until a program that belongs to no app gets that response on port 3000.
func awaitPortOwner(t *testing.T, n *lab.Node, want string) {
	t.Helper()
	lab.Eventually(t, 20*time.Second, func() error {
		got, _ := n.Command("curl", "-s", "-m", "5", "127.0.0.1:3000").Output() // a refusal gives ""
		if string(got) != want {
			return fmt.Errorf("port 3000 gives %q, want %q", got, want)
		}
		return nil
	})
}

func TestSitesThatShareAPortReachThemselves(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	for _, setUp := range []string{"installed", "one user"} {
		t.Run(setUp, func(t *testing.T) {
			l := lab.New(t, 1)
			l.NeedIsolation()
			if setUp == "one user" {
				l.RunAsPlainRoot() // callers are then told apart by their processes
			}
			n, shop := l.Cluster()[0], writeSelfCaller(t, "shop")
			if setUp == "one user" {
				n.Must("set", "isolation=off")
			}
			deployFolder(t, n, shop)
			deployFolder(t, n, writeSelfCaller(t, "blog"))
			deployFolder(t, n, shop, "-stage", "next")
			for host, app := range map[string]string{"shop.test": "shop", "blog.test": "blog", "next.shop.test": "shop-next"} {
				expectSelfCalls(t, l, n, host, app)
			}
			project.ExpectText(t, n.Must("exec", "blog", "--", "curl", "-sS", "localhost:3000"), "blog.")
			location, err := n.Command("curl", "-s", "-H", "Host: blog.test", "-w", "%{redirect_url}", "127.0.0.1/away").Output()
			if string(location) != "http://blog.test/here" {
				t.Errorf("the redirect leads to %q, %v", location, err)
			}
			awaitPortOwner(t, n, "shop.")
			n.Must("stop", "shop")
			awaitPortOwner(t, n, "")
			n.Must("reload", "-settle", "0", "blog")
			expectSelfCalls(t, l, n, "blog.test", "blog")
			n.Must("start", "shop")
			awaitPortOwner(t, n, "shop.")
			n.Must("upgrade", lab.Binary(t))
			expectSelfCalls(t, l, n, "blog.test", "blog")
			n.Must("delete", "shop")
			awaitPortOwner(t, n, "blog.")
			expectSelfCalls(t, l, n, "next.shop.test", "shop-next")
		})
	}
}

func TestJobReachesItsSiteFromAnotherServer(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 2)
	l.NeedIsolation()
	n, blog := l.Cluster()[0], writeSelfCaller(t, "blog")
	deployFolder(t, n, writeSelfCaller(t, "shop"))
	fixture.WriteFile(t, blog+"/job.sh", "exec sleep 1d")
	fixture.WriteFile(t, blog+"/meshnode.yaml",
		`apps: [{name: web, script: server.js, total: 1, hosts: [blog.test], tls: off, on: {node: h1}},
  {name: job, script: job.sh, total: 1, on: {node: h2}}]`)
	deployFolder(t, n, blog)
	suite.AwaitOutput(t, n, "for its project only", "describe", "web")
	call := []string{"job", "--", "curl", "-sS", "-m", "3", "localhost:3000"}
	project.ExpectText(t, n.Must("exec", call...), "web.")
	n.Must("stop", "web")
	r := n.Run("exec", call...)
	if r.Code == 0 {
		t.Errorf("while its site is stopped, the job reaches %s", r.Out)
	}
}

func TestOwnPortsFollowTheCluster(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	l.NeedIsolation()
	n, shop := l.Cluster()[0], writeSelfCaller(t, "shop")
	expect := func(isOpen, warns bool) {
		t.Helper()
		lab.Eventually(t, 20*time.Second, func() error {
			got, err := traffic.AskSite(t.Context(), l, n.URL(3000, "/"), "shop.test")
			if (got == "shop.") != isOpen {
				return fmt.Errorf("from outside, port 3000 gives %q: %w", got, err)
			}
			return nil
		})
		out := n.Run("doctor").Out
		if strings.Contains(out, "own_ports=closed") != warns {
			t.Errorf("doctor should warn: %t\n%s", warns, out)
		}
	}
	deployFolder(t, n, shop)
	expect(false, false)
	n.Must("set", "own_ports=open")
	expect(true, true)
	fixture.WriteFile(t, shop+"/new.txt", "")
	project.ExpectText(t, deployFolder(t, n, shop), "bypass HTTPS", "meshnode set own_ports=closed")
	n.Must("set", "own_ports=closed")
	expect(false, false)
	fixture.RunShell(t, shop, "sed -i 's/tls: off/&, own_port: true/' meshnode.yaml")
	deployFolder(t, n, shop)
	expect(true, false)
}
