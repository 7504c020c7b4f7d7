package reach

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
	"meshnode/node/portable/api"
)

// cluster is a lab with its nodes.
type cluster struct {
	*lab.Lab
	nodes []*lab.Node
}

func newLab(t *testing.T, servers int) *lab.Lab {
	t.Helper()
	lab.NeedNode(t)
	l := lab.New(t, servers)
	if !l.Spaces() {
		t.Skip("needs network namespaces")
	}
	return l
}

// startApp starts an app, and waits until that many of its workers are ready.
func (c cluster) startApp(t *testing.T, name, script string, workers int, flags ...string) {
	t.Helper()
	c.nodes[0].Must("start", slices.Concat([]string{"-n", name, "-settle", "0s", "-drain-timeout", "1s"}, flags,
		[]string{lab.App(t, script)})...)
	lab.Eventually(t, 30*time.Second, func() error { return suite.AtLeast(len(c.listHosts(name)), workers) })
}

// startSite serves reach.js under the path /name.
func (c cluster) startSite(t *testing.T, name string, port, workers int, flags ...string) {
	t.Helper()
	c.startApp(t, name, "reach.js", workers, append(flags, "-path", "/"+name, "-env", fmt.Sprint("LISTEN=", port))...)
}

// listHosts returns the server of each ready worker of an app.
func (c cluster) listHosts(app string) (hosts []string) {
	all, _ := c.nodes[0].Workers() // its callers ask again
	for _, w := range all {
		if w.App == app && w.Status == api.WorkerReady {
			hosts = append(hosts, w.Node)
		}
	}
	return hosts
}

// ask sends a GET with the given headers.
func ask(client *http.Client, url string, header http.Header) (a lab.Answer, _ *http.Response, err error) {
	request, err := http.NewRequestWithContext(context.Background(), http.MethodGet, url, nil)
	if err != nil {
		return a, nil, err
	}
	request.Header = header.Clone()
	response, err := client.Do(request)
	if err != nil {
		return a, nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return a, nil, fmt.Errorf("status %d, %q, %w", response.StatusCode, body, err)
	}
	return a, response, json.Unmarshal(body, &a)
}

// exchangeLine sends a line to echo.js, or to reach.js after an upgrade, and returns the server that answers.
func exchangeLine(conn net.Conn, timeout time.Duration) (string, error) {
	_ = conn.SetDeadline(time.Now().Add(timeout))
	_, err := fmt.Fprintln(conn)
	if err != nil {
		return "", err
	}
	line, err := bufio.NewReader(conn).ReadString('\n')
	return strings.TrimSpace(line), err
}

// awaitSite waits until every server has the site's route. A server that knows the route and no worker lets the client wait.
func (c cluster) awaitSite(t *testing.T, path string) {
	t.Helper()
	for _, n := range c.nodes {
		lab.Eventually(t, 10*time.Second, func() error {
			_, err := lab.Get(c.Client(true), n.URL(80, path))
			return err
		})
	}
}

// awaitService waits until a service's address leads to the given host on every server.
func (c cluster) awaitService(t *testing.T, addr, host string) {
	t.Helper()
	for _, n := range c.nodes {
		lab.Eventually(t, 20*time.Second, func() error {
			conn, err := n.DialContext(t.Context(), "tcp", addr)
			if err != nil {
				return err
			}
			defer conn.Close()
			got, err := exchangeLine(conn, 10*time.Second)
			if got != host {
				return fmt.Errorf("%s reaches %q, want %s: %w", n.Name, got, host, err)
			}
			return nil
		})
	}
}

// expectWorker checks that a request reaches the same worker through every server.
func (c cluster) expectWorker(t *testing.T, client *http.Client, path string, header http.Header, want lab.Answer) {
	t.Helper()
	for _, n := range c.nodes {
		got, _, err := ask(client, n.URL(80, path), header)
		if err != nil || got.PID != want.PID {
			t.Errorf("through %s the client of %s reaches %s: %v", n.Name, want.Who(), got.Who(), err)
		}
	}
}

// Each of five servers follows one other for each app, as each of a hundred follows sixteen.
func TestEveryServerReachesEveryWorker(t *testing.T) {
	lab.Beside(t)
	l := newLab(t, 5)
	c := cluster{l, l.Cluster("-sample-size", "1")}
	for _, sub := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"site with one worker", c.checkSingleSite}, {"UDP", c.checkDatagrams}, {"sticky cookie", c.checkCookies},
		{"MCP session", c.checkSessions}, {"hash", c.checkHash}, {"canary", c.checkCanary}, {"search", c.checkSearch},
		{"finding", c.checkFinding}, {"service that moves", c.checkMovingService},
	} {
		t.Run(sub.name, func(t *testing.T) {
			defer c.nodes[0].Must("delete", "all") // or its servers would stay followed, and the next app be reached by luck
			sub.run(t)
		})
	}
}

func (c cluster) checkSingleSite(t *testing.T) {
	c.startSite(t, "single", 3000, 1, "-i", "1", "-on-node", "h5")
	c.awaitSite(t, "/single")
	for _, n := range c.nodes {
		_, err := lab.Many(c.Client(true), n.URL(80, "/single"), 20, 4)
		if err != nil {
			t.Errorf("through %s: %v", n.Name, err)
		}
	}
}

func (c cluster) checkDatagrams(t *testing.T) {
	c.startApp(t, "udp", "udp.js", 1, "-i", "1", "-on-node", "h4", "-port", "3002/udp")
	want := strconv.Itoa(suite.PidsOf(t, c.nodes[0])["h4/udp/0"])
	for _, n := range c.nodes {
		got := traffic.UDPResponder(t, traffic.DialUDP(t, c.Lab, n, 3002))
		if got != want {
			t.Errorf("through %s the process %s answers, want %s", n.Name, got, want)
		}
	}
}

// visitor is a client that belongs to one worker.
type visitor struct {
	owner  lab.Answer
	header http.Header
}

// openSessions returns a visitor for each server. present makes the headers by which the receiver of a response is known again.
func (c cluster) openSessions(t *testing.T, path string, present func(*http.Response) http.Header) map[string]visitor {
	t.Helper()
	c.awaitSite(t, path)
	var mu sync.Mutex // guards byServer
	byServer := make(map[string]visitor)
	lab.Eventually(t, 20*time.Second, func() error {
		var clients sync.WaitGroup
		for _, n := range slices.Repeat(c.nodes, 4) { // single requests would avoid a worker whose first answer was slow
			clients.Go(func() {
				owner, response, err := ask(c.Client(true), n.URL(80, path+"?ms=50"), http.Header{})
				if err != nil {
					t.Errorf("through %s: %v", n.Name, err)
					return
				}
				mu.Lock()
				defer mu.Unlock()
				byServer[owner.Node] = visitor{owner, present(response)}
			})
		}
		clients.Wait()
		return suite.AtLeast(len(byServer), len(c.nodes))
	})
	return byServer
}

func (c cluster) checkCookies(t *testing.T) {
	c.startSite(t, "sticky", 3001, 10, "-i", "2", "-sticky", "cookie")
	visitors := c.openSessions(t, "/sticky", func(response *http.Response) http.Header {
		request := http.Request{Header: http.Header{}}
		for _, cookie := range response.Cookies() {
			request.AddCookie(cookie)
		}
		return request.Header
	})
	for _, v := range visitors {
		c.expectWorker(t, c.Client(true), "/sticky", v.header, v.owner)
	}
	t.Run("upgrade", func(t *testing.T) { c.checkUpgrade(t, c.nodes[2], visitors["h3"]) })
}

// The workers outlive their node's process, so their clients have to wait for the next one.
func (c cluster) checkUpgrade(t *testing.T, owner *lab.Node, v visitor) {
	upgrading, finish := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer finish()
	for _, n := range c.nodes {
		clients.Go(func() {
			client := c.Client(true)
			for upgrading.Err() == nil {
				got, _, err := ask(client, n.URL(80, "/sticky?ms=10"), v.header)
				if err != nil || got.PID != v.owner.PID {
					t.Errorf("during the upgrade, through %s the client of %s reaches %s: %v", n.Name, v.owner.Who(), got.Who(), err)
					return
				}
			}
		})
	}
	before := owner.Inner()
	owner.Must("upgrade", lab.Binary(t))
	if owner.Inner() == before {
		t.Error("the upgrade has not restarted the node")
	}
	owner.Voters(30*time.Second, 5, 5)
	c.expectWorker(t, c.Client(true), "/sticky", v.header, v.owner)
}

func (c cluster) checkSessions(t *testing.T) {
	c.startSite(t, "mcp", 3003, 5, "-i", "1")
	visitors := c.openSessions(t, "/mcp", func(response *http.Response) http.Header {
		return http.Header{"Mcp-Session-Id": {response.Header.Get("Mcp-Session-Id")}}
	})
	for _, v := range visitors {
		c.expectWorker(t, c.Client(true), "/mcp", v.header, v.owner)
	}
}

func (c cluster) checkHash(t *testing.T) {
	c.startSite(t, "hash", 3004, 5, "-i", "1", "-policy", "hash")
	c.awaitSite(t, "/hash")
	var clients []*http.Client
	for i := range 8 {
		from := fmt.Sprint("198.51.100.", i+1)
		c.AddClientIP(from)
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
		client := c.Client(true)
		client.Transport.(*http.Transport).DialContext = func(ctx context.Context, network, addr string) (conn net.Conn, err error) {
			err = c.Inside(func() error {
				conn, err = dialer.DialContext(ctx, network, addr)
				return err
			})
			return conn, err
		}
		clients = append(clients, client)
	}
	owners := make(map[string]bool)
	lab.Eventually(t, 5*time.Second, func() error { // until the last worker's report has arrived everywhere
		clear(owners)
		for _, client := range clients {
			reached := make(map[string]bool)
			for _, n := range c.nodes {
				got, err := lab.Get(client, n.URL(80, "/hash"))
				if err != nil {
					t.Fatalf("through %s: %v", n.Name, err)
				}
				reached[got.Who()], owners[got.Who()] = true, true
			}
			if len(reached) > 1 {
				return fmt.Errorf("one client reaches %v", reached)
			}
		}
		return nil
	})
	if len(owners) < 3 {
		t.Errorf("all clients go to %v", owners)
	}
}

func (c cluster) checkCanary(t *testing.T) {
	shop := suite.NewShop(t, c.nodes[0])
	shop.Deploy(0, "-i", "1", "-settle", "0s", "-drain-timeout", "1s")
	shop.AwaitVersion(c.Client(true), "1", c.nodes...)
	shop.SetVersion("2")
	shop.Deploy(0, "-canary", "20%", "-settle", "0s")
	shop.AwaitVersion(c.Client(true), "2", c.nodes...)
	for _, n := range c.nodes {
		client, canaries := c.Client(true), 0
		for range 200 {
			version, err := traffic.GetText(client, n.URL(3000, "/"))
			if err != nil {
				t.Fatalf("through %s: %v", n.Name, err)
			}
			if strings.HasPrefix(version, "2") {
				canaries++
			}
		}
		if canaries < 15 || canaries > 70 { // more than four standard deviations
			t.Errorf("through %s the canary got %d of 200 connections, want a fifth", n.Name, canaries)
		}
	}
}

// The configuration puts the app on all servers, so only a search finds the one that serves.
func (c cluster) checkSearch(t *testing.T) {
	c.startApp(t, "primary", "echo.js", 1, "-i", "1", "-mode", "port", "-port", "127.0.0.1:5433", "-serves", "test $MESHNODE_NODE = h2")
	c.awaitService(t, "127.0.0.1:5433", "h2")
}

func (c cluster) checkMovingService(t *testing.T) {
	c.startApp(t, "db", "echo.js", 1, "-total", "1", "-mode", "port", "-port", "127.0.0.1:5432")
	first := c.listHosts("db")[0]
	c.awaitService(t, "127.0.0.1:5432", first)
	c.nodes[0].Must("drain", first)
	var hosts []string
	lab.Eventually(t, 30*time.Second, func() error {
		hosts = c.listHosts("db")
		if len(hosts) != 1 || hosts[0] == first {
			return fmt.Errorf("after the drain of %s it runs on %v", first, hosts)
		}
		return nil
	})
	c.awaitService(t, "127.0.0.1:5432", hosts[0])
}

// findWarning returns the warning with that code, or nil.
func findWarning(t *testing.T, n *lab.Node, code string) *api.Warning {
	t.Helper()
	status, err := n.Status()
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(status.Warnings, func(w api.Warning) bool { return w.Code == code })
	if i < 0 {
		return nil
	}
	return &status.Warnings[i]
}

func (c cluster) checkFinding(t *testing.T) {
	witness, cutOff, host := c.nodes[0], c.nodes[3], c.nodes[4]
	c.startSite(t, "lonely", 3005, 1, "-i", "1", "-on-node", host.Name)
	c.awaitSite(t, "/lonely")
	changeRoutes := func(verb string) {
		cutOff.Shell("ip route %s blackhole %s", verb, host.IP)
		host.Shell("ip route %s blackhole %s", verb, cutOff.IP)
	}
	changeRoutes("add")
	mend := sync.OnceFunc(func() { changeRoutes("del") })
	defer mend()
	var finding *api.Warning
	lab.Eventually(t, 30*time.Second, func() error {
		finding = findWarning(t, witness, "app_unreachable")
		if finding == nil {
			return fmt.Errorf("%s does not report it", witness.Name)
		}
		return nil
	})
	if finding.What != "lonely cannot be reached from h4, although it runs on h5" {
		t.Errorf("the finding is %q", finding.What)
	}
	remedy := regexp.MustCompile(`meshnode explain (.*)`).FindStringSubmatch(strings.Replace(finding.Remedy, "NAME", cutOff.Name, 1))
	if remedy == nil {
		t.Fatalf("the remedy is %q", finding.Remedy)
	}
	out := witness.Must("explain", strings.Fields(remedy[1])...).Out
	t.Logf("%s:\n%s", remedy[0], out)
	if !strings.Contains(out, host.Name) {
		t.Errorf("the remedy says nothing of %s", host.Name)
	}
	mend()
	lab.Eventually(t, 30*time.Second, func() error {
		finding = findWarning(t, witness, "app_unreachable")
		if finding != nil {
			return fmt.Errorf("after the repair: %s", finding.What)
		}
		return nil
	})
	c.awaitSite(t, "/lonely")
}
