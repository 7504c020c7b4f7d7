package streams

import (
	"fmt"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/crowd"
	"meshnode/e2e/support/suite"
	"meshnode/node/portable/api"
)

func TestIdleStreamsSendNoRequestsToANewServer(t *testing.T) {
	lab.Beside(t)
	s := newCluster(t, 2)
	s.startApp(t, 2, "-i", "1")
	for i := range 300 {
		s.openEvents(t, s.nodes[i%2], "")
	}
	s.addServer()
	suite.Ready(t, s.nodes[0], 3, patience)
	var served map[string]int
	lab.Eventually(t, patience, func() (err error) {
		served, err = lab.Many(s.Client(false), s.nodes[0].URL(80, "/?ms=30"), 300, 24)
		if err == nil && served["h3/0"] == 0 {
			err = fmt.Errorf("the new server is not used: %v", served)
		}
		return err
	})
	if served["h3/0"] > 200 {
		t.Errorf("the requests went to %v", served)
	}
}

// overloadOneWorker gives the first server's worker 1.15 times the messages that it can take.
func (s *site) overloadOneWorker(t *testing.T, flags ...string) *crowd.Crowd {
	t.Helper()
	s.startApp(t, 1, append(flags, "-i", "1", "-env", "MESSAGE_MS=10")...)
	return s.startCrowd(t, crowd.Options{Clients: 115, Arrival: 2 * time.Second, Every: time.Second, Pages: 10})
}

// awaitBacklog waits until most messages are late.
func awaitBacklog(t *testing.T, c *crowd.Crowd) {
	t.Helper()
	lab.Eventually(t, patience, func() error {
		got := measureRecent(c)
		if got.Messages > 0.2 {
			return fmt.Errorf("not overloaded: %s", got)
		}
		return nil
	})
}

func measureRecent(c *crowd.Crowd) crowd.Figures {
	end := time.Now().Add(-crowd.InTime)
	return c.Measure(end.Add(-2*time.Second), end)
}

func TestStreamsMoveToANewServer(t *testing.T) {
	s, begun := newCluster(t, 1), time.Now()
	c := s.overloadOneWorker(t)
	pids := suite.Pids(t, s.nodes[0])
	awaitBacklog(t, c)
	got := c.Measure(begun, time.Now())
	if got.Reconnects > 0 || (suite.Full() && got.Pages < 0.9) { // a limit on speed needs an idle machine
		t.Errorf("while there is no room elsewhere: %s", got)
	}
	lab.Eventually(t, patience, func() error {
		status, err := s.nodes[0].Status()
		if err == nil && (status.Capacity == nil || status.Capacity.Limit != api.LimitWorkers) {
			err = fmt.Errorf("the capacity is %+v", status.Capacity)
		}
		return err
	})
	s.addServer()
	lab.Eventually(t, patience, func() error {
		recent := measureRecent(c)
		if recent.Messages < 1 {
			return fmt.Errorf("still overloaded: %s", recent)
		}
		return nil
	})
	got = c.Measure(begun, time.Now())
	stayed := countClients(c, func(w lab.Answer) bool { return pids[w.PID] })
	if got.Abrupt > 0 || got.Reconnects > 0.7 || stayed < c.Clients/3 {
		t.Errorf("%s; %d clients still have their worker", got, stayed)
	}
}

func TestStreamsOfAnExistingAppMove(t *testing.T) {
	lab.Beside(t)
	s := newClusterWithOldApp(t, "-i", "1", "-env", "MESSAGE_MS=10")
	c := s.startCrowd(t, crowd.Options{Clients: 103, Arrival: 2 * time.Second, Every: time.Second})
	s.addServer()
	lab.Eventually(t, patience, func() error {
		return suite.AtLeast(countClients(c, func(w lab.Answer) bool { return w.Node == "h2" }), 10)
	})
}
