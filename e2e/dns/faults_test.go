package dns

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"meshnode/e2e/fixture"
	"meshnode/e2e/lab"
	"meshnode/e2e/suite"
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

func TestCutOffServerFailsItsHealthCheckWithoutDNS(t *testing.T) {
	lab.Beside(t)
	s := newServers(t)
	s.startCluster()
	s.startApp()
	if s.nodes[0].Shell("ss -Hlntu sport = :53") != "" {
		t.Error("port 53 is open without the setting")
	}
	s.nodes[2].Detach()
	s.awaitHealth(s.nodes[2], http.StatusServiceUnavailable, "cut_off")
	s.awaitHealth(s.nodes[0], http.StatusOK, "ok")
	s.nodes[2].Attach()
	s.awaitHealth(s.nodes[2], http.StatusOK, "ok")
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

func TestPlannedWorkCostsNoRequest(t *testing.T) {
	lab.Beside(t)
	s := newSite(t)
	var visitors []*http.Client
	for _, r := range s.Resolvers() {
		visitors = append(visitors, r.NewVisitor(false), r.NewVisitor(true))
	}
	load := lab.StartLoad(20, visitors, []string{"http://" + siteName})
	awaitRequests := func() {
		sent := load.Sent()
		lab.Eventually(t, patience, func() error { return suite.AtLeast(load.Sent(), sent+60) })
	}
	awaitRequests()
	err := s.nodes[1].Stop(patience)
	if err != nil {
		t.Error(err)
	}
	awaitRequests()
	s.nodes[1].Restart()
	s.awaitNamed(s.nodes...)
	suite.Ready(t, s.nodes[1], 2, patience)
	s.nodes[1].Must("drain", "h1")
	for _, r := range s.Resolvers() {
		err = checkNamed(r, s.nodes[1:]...)
		if err != nil {
			t.Error("when drain returns:", err)
		}
	}
	s.nodes[2].Must("leave")
	awaitRequests()
	suite.Lost(t, "a restart, a drain and a leave", load)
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
