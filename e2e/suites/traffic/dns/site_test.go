package dns

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/lab/internet"
	"meshnode/e2e/support/suite"
)

const (
	clusterName, siteName = "mesh.example.com", "shop.example.com"
	patience              = time.Minute
)

// site is three servers with a private and a public network.
type site struct {
	*lab.Lab
	*internet.Internet
	t     *testing.T
	nodes []*lab.Node
}

func newServers(t *testing.T) *site {
	t.Helper()
	lab.NeedNode(t)
	l := lab.New(t, 3)
	if !l.Spaces() {
		t.Skip("needs root")
	}
	l.AddPublicNetwork()
	return &site{Lab: l, Internet: internet.Start(t, l), t: t}
}

func (s *site) startNode(h *lab.Host, env []string, flags ...string) *lab.Node {
	h.NameServer(s.Unbound.Host.PublicIP())
	n := h.Prepare(append(flags, "-join", s.Host(1).IP+":7946", "-http", "0.0.0.0:7947")...)
	n.Env = env
	n.Restart()
	s.nodes = append(s.nodes, n)
	return n
}

func (s *site) startCluster(env ...string) {
	for i := range 3 {
		s.startNode(s.Host(i+1), env)
	}
	for _, n := range s.nodes {
		n.Voters(patience, 3, 3)
	}
}

// startApp runs the site's workers on the first two servers, so that the third depends on the private network.
func (s *site) startApp() {
	s.nodes[0].Must("start", "-n", "shop", "-i", "1", "-on-node", "h1,h2", "-host", siteName, "-tls", "off", lab.App(s.t, "plain.js"))
	suite.Ready(s.t, s.nodes[0], 2, patience)
}

// startBlog runs a second site on one server.
func (s *site) startBlog(node string) {
	s.nodes[0].Must("start", "-n", "blog", "-i", "1", "-on-node", node, "-host", "blog.example.com", "-tls", "off", "-mode", "port",
		lab.App(s.t, "port.js"))
}

// delegate adds the records that the setting prints, and the site's alias.
func (s *site) delegate() {
	s.t.Helper()
	said := s.nodes[0].Must("set", "dns="+clusterName).Err
	if s.Provider.Add(said) != 6 {
		s.t.Fatalf("want three name servers with their addresses:\n%s", said)
	}
	s.Provider.Add(siteName + " CNAME " + clusterName)
}

func newSite(t *testing.T) *site {
	t.Helper()
	s := newServers(t)
	s.startCluster()
	s.startApp()
	s.delegate()
	s.awaitNamed(s.nodes...)
	return s
}

// awaitNamed waits until both resolvers lead the site to exactly these servers, and returns how long that took.
func (s *site) awaitNamed(nodes ...*lab.Node) time.Duration {
	s.t.Helper()
	return lab.Eventually(s.t, patience, func() error {
		return errors.Join(checkNamed(s.Unbound, nodes...), checkNamed(s.BIND, nodes...))
	})
}

func checkNamed(r internet.Resolver, nodes ...*lab.Node) error {
	var want []string
	for _, n := range nodes {
		want = append(want, n.PublicIP())
	}
	slices.Sort(want)
	got, err := r.Lookup(siteName)
	if err != nil || !slices.Equal(got, want) {
		return fmt.Errorf("%s gives %v, want %v: %w", r.Name, got, want, err)
	}
	return nil
}

// awaitHealth asks from the server itself, because its networks may be cut.
func (s *site) awaitHealth(n *lab.Node, status int, body string) {
	s.t.Helper()
	client := &http.Client{Transport: &http.Transport{DialContext: n.DialContext, DisableKeepAlives: true}, Timeout: 5 * time.Second}
	lab.Eventually(s.t, patience, func() error {
		response, err := client.Get("http://127.0.0.1:7947/healthz") //nolint:noctx // the client has a timeout
		if err != nil {
			return err
		}
		defer response.Body.Close()
		got, err := io.ReadAll(response.Body)
		if err == nil && (response.StatusCode != status || strings.TrimSpace(string(got)) != body) {
			err = fmt.Errorf("%s says %s: %s", n.Name, response.Status, got)
		}
		return err
	})
}

// awaitOutput repeats a command until it prints all of these texts.
func (s *site) awaitOutput(verb string, texts ...string) {
	s.t.Helper()
	lab.Eventually(s.t, patience, func() error {
		r := s.nodes[0].Run(verb)
		said := strings.Join(strings.Fields(r.Out+r.Err), " ")
		if slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(said, text) }) {
			return fmt.Errorf("want %q in:\n%s%s", texts, r.Out, r.Err)
		}
		return nil
	})
}
