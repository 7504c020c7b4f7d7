package faults

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/suite"
	"meshnode/e2e/support/traffic"
)

// When any node process is killed at a random moment of a deploy, every server still serves a complete release and the next deploy works.
func TestKilledInADeploy(t *testing.T) {
	suite.Covers(t, 62)
	lab.Beside(t)
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	c := l.Client(true)
	s := suite.NewShop(t, nodes[0])
	s.Deploy(0, "-i", "1")
	load := suite.LoadOn(t, 300, l, nodes)
	rounds := 3
	if suite.Full() {
		rounds = 50
	}
	inFlight := 0 // requests passing through a killed node may be lost
	for i := range rounds {
		v := fmt.Sprint(i + 2)
		s.SetVersion(v)
		s.N = nodes[i%len(nodes)]
		victim := nodes[rand.IntN(len(nodes))]
		after := time.Duration(rand.Int64N(int64(3 * time.Second)))
		ended := make(chan lab.Result, 1)
		go func() { ended <- s.N.Run("deploy", s.Dir) }()
		time.Sleep(after)
		inFlight += suite.CountUnderWay(load)
		if err := syscall.Kill(victim.Inner(), syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		r := <-ended
		t.Logf("from %s, %s killed after %s: exit %d", s.N.Name, victim.Name, after.Round(time.Millisecond), r.Code)
		for _, n := range nodes {
			got, err := traffic.GetText(c, n.URL(3000, "/"))
			if parts := strings.Fields(got); err != nil || len(parts) != 3 || parts[0] != parts[1] {
				t.Errorf("%s serves half a release: %q, %v", n.Name, got, err)
			}
		}
		lab.Eventually(t, 60*time.Second, func() error {
			if r := s.N.Run("deploy", s.Dir); r.Code != 0 {
				return fmt.Errorf("deploy again: exit %d\n%s%s", r.Code, r.Out, r.Err)
			}
			return nil
		})
		s.AwaitVersion(c, v, nodes...)
	}
	lost := suite.LostAtMost(t, inFlight, "killed in a deploy", load)
	suite.Measured(t, 62, "%d times: %s", rounds, lost)
}
