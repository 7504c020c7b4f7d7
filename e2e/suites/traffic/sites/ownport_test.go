package sites

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// expectStatus waits until the output of the status command contains text or, if want is false, lacks it.
func expectStatus(t *testing.T, n *lab.Node, text string, want bool) {
	t.Helper()
	lab.Eventually(t, 20*time.Second, func() error {
		if out := n.Must("status").Out; strings.Contains(out, text) != want {
			return fmt.Errorf("%q in the status: %v\n%s", text, !want, out)
		}
		return nil
	})
}

// expectSite waits until every server gives the response that c expects.
func expectSite(t *testing.T, l *lab.Lab, nodes []*lab.Node, c traffic.Exchange) {
	t.Helper()
	for _, n := range nodes {
		lab.Eventually(t, 20*time.Second, func() error {
			if got, _, err := c.Send(l.Client(true), n); err != nil || !strings.HasPrefix(got, c.Want) {
				return fmt.Errorf("%s: %+v: %s, %w", n.Name, c, got, err)
			}
			return nil
		})
	}
}

// Clients that connect to an app's own port bypass the access rules of its site. The commands warn about this, and "own_port: false" closes
// the port without a restart.
func TestOwnPortOfAGuardedSite(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 2)
	if !l.Spaces() {
		t.Skip("without network namespaces every client comes from the loopback")
	}
	nodes := l.Cluster()
	nodes[0].Must("set", "own_ports=open")
	const apps = `apps:
  - { name: node, script: server.js, instances: 2, env: { PORT: 3000 }, hosts: [node.test], tls: off, basic_auth: { ann: secret }%[1]s }
  - { name: any, script: server.js, instances: 1, mode: port, listen: 3100, env: { AT: 127.0.0.1 }, hosts: [any.test], tls: off, deny: all%[1]s }`
	dir := fixture.WriteFiles(t,
		map[string]string{"open.yaml": fmt.Sprintf(apps, ""), "closed.yaml": fmt.Sprintf(apps, ", own_port: false"),
			"renewed.yaml": fmt.Sprintf(apps, ", own_port: false, args: new"),
			"server.js":    `require('http').createServer((q, r) => r.end('{}')).listen(process.env.PORT, process.env.AT)`})
	run := func(command, file string) string {
		r := nodes[0].Run(command, filepath.Join(dir, file))
		return r.Out + r.Err
	}
	expectReachable := func(want bool) {
		t.Helper()
		for _, n := range nodes {
			for _, port := range []int{3000, 3100} {
				lab.Eventually(t, 20*time.Second, func() error {
					if _, err := lab.Get(l.Client(true), n.URL(port, "/")); (err == nil) != want {
						return fmt.Errorf("port %d of %s, reachable %v: %w", port, n.Name, !want, err)
					}
					return nil
				})
			}
		}
		expectSite(t, l, nodes, traffic.Exchange{Host: "node.test", Path: "/", Login: "ann:secret", Want: "200 "})
		expectStatus(t, nodes[1], "node: its own port :3000 is open to the network, and clients there bypass basic_auth", want)
	}
	for _, command := range []string{"plan", "apply", "plan"} {
		if out := run(command, "open.yaml"); strings.Count(out, "close it with own_port: false") != 2 {
			t.Errorf("%s does not warn once for each app:\n%s", command, out)
		}
	}
	expectReachable(true)
	before := suite.Pids(t, nodes[0])
	if out := run("apply", "closed.yaml"); strings.Contains(out, "warning") {
		t.Error(out)
	}
	expectReachable(false)
	suite.AwaitSameWorkers(t, nodes[0], before)
	const fetchScript = "fetch('http://localhost:3000', { signal: AbortSignal.timeout(10000) }).then(r => console.log(r.status))"
	if out, err := nodes[1].Command("node", "-e", fetchScript).Output(); string(out) != "200\n" {
		t.Errorf("a program on the server gets %q, %v", out, err)
	}
	nodes[0].Must("reload", "node")
	expectReachable(false)
	run("apply", "open.yaml")
	expectReachable(true)
	nodes[0].Must("apply", filepath.Join(dir, "renewed.yaml")) // new workers listen while the port moves to loopback
	expectReachable(false)
	expectStatus(t, nodes[1], "127.0.0.1:3000", true)

	r := nodes[0].Must("start", "-n", "careless", "-i", "1", "-mode", "port", "-host", "c.test", "-tls", "off", "-deny", "all", "-no-own-port",
		filepath.Join(dir, "server.js"))
	if !strings.Contains(r.Err, "careless: its program listens on all addresses") {
		t.Errorf("no warning for a program that opens its port itself:\n%s", r.Err)
	}
}

// An app that listens on port 80 itself hides all sites, until it is given hosts too.
func TestSiteHiddenByAnAppOnItsPort(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 1)
	if !l.Spaces() {
		t.Skip("port 80 needs a network namespace")
	}
	nodes := l.Cluster()
	script := filepath.Join(fixture.WriteFiles(t, map[string]string{
		"app.js": `require('http').createServer((q, r) => r.end(process.env.SAYS)).listen(process.env.PORT)`}), "app.js")
	first := []string{"-n", "first", "-i", "1", "-env", "PORT=80", "-env", "SAYS=first", script}
	nodes[0].Must("start", first...)
	const warning = "does not serve any site at port 80: the app first has that port for itself"
	r := nodes[0].Must("start", "-n", "second", "-i", "1", "-env", "PORT=3000", "-env", "SAYS=second", "-host", "site.test", "-tls", "off", script)
	if !strings.Contains(r.Err, warning) {
		t.Errorf("start does not warn:\n%s", r.Err)
	}
	expectStatus(t, nodes[0], warning, true)
	nodes[0].Must("start", append([]string{"-replace", "-host", "first.test", "-tls", "off"}, first...)...)
	expectSite(t, l, nodes, traffic.Exchange{Host: "site.test", Path: "/", Want: "200 second"})
	expectSite(t, l, nodes, traffic.Exchange{Host: "first.test", Path: "/", Want: "200 first"})
	expectStatus(t, nodes[0], warning, false)
}

// A program that expects the PROXY protocol also gets it for site requests, with the address that the client connected to.
func TestSiteSendsTheProxyProtocol(t *testing.T) {
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 2)
	nodes := l.Cluster()
	script := filepath.Join(fixture.WriteFiles(t,
		map[string]string{"app.js": `require('net').createServer(c => c.on('error', () => {}).once('data', d => {
  const header = String(d).split('\r\n')[0].split(' ');
  c.end('HTTP/1.0 200 OK\r\n\r\n' + [header[0], header[2], header[3], header[5]].join(' '));
})).listen(process.env.PORT, '127.0.0.1')`}), "app.js")
	nodes[0].Must("start", "-n", "app", "-i", "1", "-on-node", nodes[0].Name, "-mode", "port", "-send-proxy", "v1", "-host", "site.test", "-tls", "off",
		"-trusted-proxy", "0.0.0.0/0", script)
	for _, n := range nodes {
		expectSite(t, l, []*lab.Node{n},
			traffic.Exchange{Host: "site.test", Path: "/", From: "203.0.113.7", Want: "200 PROXY 203.0.113.7 " + n.IP + " 80"})
	}
}
