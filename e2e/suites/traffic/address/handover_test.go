package address

import (
	"fmt"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
	"meshnode/e2e/support/suite"
)

func awaitOwner(s *suite.Segment, ip string, want func(*lab.Node) bool) {
	s.T.Helper()
	lab.Eventually(s.T, 30*time.Second, func() error {
		if owner := s.Owner(ip); !want(owner) {
			return fmt.Errorf("%s is on %s", ip, owner.Name)
		}
		return nil
	})
	s.AwaitResponse(ip)
}

// An owner that cannot reach the database keeps the address until the database's server is able to take it over.
func TestAddressLeavesAnOwnerWithoutItsPrivateLink(t *testing.T) {
	lab.Beside(t)
	s := suite.NewPublicSegment(t, 2)
	ip, database, owner := lab.PublicIP(100), s.Nodes[0], s.Nodes[1]
	s.PlacePublic(ip, owner)
	database.CutPublic()
	owner.Cut()
	s.AwaitStatus(owner, "%s stays on h2, which reaches no worker of store", ip)
	database.MendPublic()
	awaitOwner(s, ip, func(n *lab.Node) bool { return n == database })
}

// After a partition both sides believe that they have the primary database, and the address must move to the majority.
func TestAddressFollowsTheMajorityToANewPrimary(t *testing.T) {
	lab.Beside(t)
	s := suite.NewEmptySegment(t, 3)
	s.AddPublicNetwork()
	s.Nodes = s.Cluster()
	ip, previous := lab.PublicIP(100), s.Nodes[0]
	previous.Must("start", "-n", "db", "-i", "1", "-mode", "port", "-port", "8080", "-serves", "true", fixture.GoProgram(t))
	s.PlacePublic(ip, previous)
	previous.Cut()
	awaitOwner(s, ip, func(n *lab.Node) bool { return n != previous })
}
