package dns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

func TestLostServerLeavesDNS(t *testing.T) {
	for name, fault := range map[string]struct {
		cause  func(*lab.Node)
		health string
	}{
		"power cut":        {func(n *lab.Node) { n.Detach(); n.DetachPublic(); n.Kill() }, ""},
		"split":            {func(n *lab.Node) { n.Detach() }, "cut_off"},
		"lost public link": {func(n *lab.Node) { n.DetachPublic() }, "no_public_link"},
	} {
		t.Run(name, func(t *testing.T) {
			lab.Beside(t)
			s := newSite(t)
			victim := s.nodes[2]
			fault.cause(victim)
			suite.CheckTime(t, "out of DNS", s.awaitNamed(s.nodes[:2]...), 20*time.Second)
			s.awaitHealth(s.nodes[0], http.StatusOK, "ok")
			if fault.health != "" {
				s.awaitHealth(victim, http.StatusServiceUnavailable, fault.health)
			} else {
				victim.Restart()
			}
			victim.Attach()
			victim.MendPublic()
			s.awaitHealth(victim, http.StatusOK, "ok")
			s.awaitNamed(s.nodes...)
		})
	}
}

func TestHealthCheckWithoutDNS(t *testing.T) {
	lab.Beside(t)
	s := newServers(t)
	s.startCluster()
	s.startApp()
	if s.nodes[0].Shell("ss -Hlntu sport = :53") != "" {
		t.Error("port 53 is open without the setting")
	}
	s.startBlog("h1")
	s.nodes[1].Detach() // it has the shop and lacks the blog; for all it knows, it is the last server
	s.nodes[2].Detach() // it has no site
	s.awaitHealth(s.nodes[2], http.StatusServiceUnavailable, "cut_off")
	s.awaitHealth(s.nodes[0], http.StatusOK, "ok")
	s.nodes[2].Attach()
	s.awaitHealth(s.nodes[2], http.StatusOK, "ok") // after its probation, so the other has long had its verdict
	s.awaitHealth(s.nodes[1], http.StatusOK, "ok")
	s.nodes[1].Attach()
	s.nodes[0].Must("drain", "h2")
	s.awaitHealth(s.nodes[1], http.StatusServiceUnavailable, "drained")
}

// The last server reaches no worker, and has no majority.
func TestLastServerIsNamedAlthoughItIsNotWell(t *testing.T) {
	lab.Beside(t)
	s := newSite(t)
	for _, n := range s.nodes[:2] {
		n.Detach()
		n.DetachPublic()
	}
	s.awaitNamed(s.nodes[2])
	s.awaitHealth(s.nodes[2], http.StatusOK, "ok")
}

// All three happen at once, because each takes over a minute.
func TestPlannedWorkCostsNoRequest(t *testing.T) {
	lab.Beside(t)
	s := newSite(t)
	h := s.AddHost()
	h.JoinPublicNetwork()
	stays, stops, drains, leaves := s.nodes[0], s.nodes[1], s.nodes[2], s.startNode(h, nil)
	s.awaitNamed(s.nodes...)
	var visitors []*http.Client
	for _, r := range s.Resolvers() {
		visitors = append(visitors, r.NewVisitor(false), r.NewVisitor(true))
	}
	load := lab.StartLoad(20, visitors, []string{"http://" + siteName})
	var wg sync.WaitGroup
	for n, work := range map[*lab.Node]func() error{
		stops:  func() error { return stops.Stop(2 * patience) },
		drains: func() error { return runSlowly(t, stays, "drain", drains.Name) },
		leaves: func() error { return runSlowly(t, leaves, "leave") },
	} {
		var hasEnded atomic.Bool
		wg.Go(func() {
			err := work()
			hasEnded.Store(true)
			if err != nil {
				t.Errorf("%s: %v", n.Name, err)
			}
		})
		wg.Go(func() {
			err := s.browseUntilForgotten(n)
			if err != nil || hasEnded.Load() {
				t.Errorf("%s has not outlasted a browser's memory: %v", n.Name, err)
			}
		})
	}
	wg.Wait()
	sent := load.Sent()
	lab.Eventually(t, patience, func() error { return suite.AtLeast(load.Sent(), sent+60) })
	suite.Lost(t, "a stop, a drain and a leave", load)
}

func runSlowly(t *testing.T, n *lab.Node, args ...string) error {
	said, err := n.Command(lab.Binary(t), slices.Concat(args[:1], []string{"-data-dir", n.Dir}, args[1:])...).CombinedOutput()
	if err != nil || strings.Contains(string(said), "DNS still leads") {
		return fmt.Errorf("%s: %s: %w", args[0], said, err)
	}
	return nil
}

// browseUntilForgotten is the unluckiest browser: it keeps the server's address for a minute after a resolver has last named it.
func (s *site) browseUntilForgotten(n *lab.Node) error {
	const browserMemory = time.Minute
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		return s.DialContext(ctx, network, n.PublicIP()+":80")
	}
	browser := &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}, Timeout: 10 * time.Second}
	clicks := time.NewTicker(time.Second / 2)
	defer clicks.Stop()
	begun := time.Now()
	for namedAt := begun; time.Since(namedAt) < browserMemory-time.Second; <-clicks.C { // the last click needs its time too
		askedAt := time.Now()
		addrs, _ := s.Unbound.Lookup(siteName) // the visitors report a failed lookup
		if slices.Contains(addrs, n.PublicIP()) {
			namedAt = askedAt
		}
		if namedAt.Sub(begun) > patience {
			return errors.New("it stays in DNS")
		}
		response, err := browser.Get("http://" + siteName) //nolint:noctx // the client has a timeout
		if err != nil {
			return err
		}
		response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return errors.New(response.Status)
		}
	}
	return nil
}

// The lone server has the only worker of the blog, but not the shop's database. With a sample of one, three servers are a large cluster.
func TestVisitorsStayWithTheMajority(t *testing.T) {
	lab.Beside(t)
	s := newServers(t)
	for i := range 3 {
		s.startNode(s.Host(i+1), nil, "-sample-size", "1")
	}
	s.nodes[0].Voters(patience, 3, 3)
	s.nodes[0].Must("start", "-n", "shop", "-i", "1", "-host", siteName, "-tls", "off", lab.App(t, "plain.js"))
	s.nodes[0].Must("start", "-n", "db", "-i", "1", "-on-node", "h1", "-mode", "port", "-port", "127.0.0.1:5432", lab.App(t, "port.js"))
	s.startBlog("h3")
	s.delegate()
	s.awaitNamed(s.nodes...)
	s.nodes[2].Detach()
	suite.CheckTime(t, "out of DNS", s.awaitNamed(s.nodes[:2]...), 15*time.Second)
	s.awaitHealth(s.nodes[2], http.StatusServiceUnavailable, "cut_off")
	s.awaitHealth(s.nodes[0], http.StatusOK, "ok")
}

// Each server lacks one app, and learns of that at its own time. Another app's port is at an address that only one server has.
func TestBrokenAppsSendNoVisitorAway(t *testing.T) {
	lab.Beside(t)
	s := newServers(t)
	s.startCluster()
	s.startApp()
	s.nodes[0].Run("start", "-n", "broken", "-i", "1", "-path", "/broken", fixture.Script(t, "broken.js", "throw new Error('a bug')"))
	s.nodes[2].Run("start", "-n", "admin", "-i", "1", "-mode", "port", "-port", s.nodes[2].IP+":3006", lab.App(t, "port.js"))
	for _, n := range s.nodes[:2] {
		err := n.Stop(patience)
		if err != nil {
			t.Fatal(err)
		}
		n.Restart()
		n.Voters(patience, 3, 3)
		s.awaitHealth(n, http.StatusOK, "ok")
	}
	s.nodes[0].Must("reload", "shop")
	events := s.nodes[2].Must("events").Out
	if !strings.Contains(events, "broken") || strings.Contains(events, "no visitors") {
		t.Error(events)
	}
}
