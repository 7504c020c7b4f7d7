package suite

import (
	"fmt"
	"testing"
	"time"

	"meshnode/e2e/lab"
	"meshnode/e2e/support/fixture"
)

// NewPublicSegment returns a segment whose servers have a second, public interface. Their app needs the app "store",
// which runs on the first server only.
func NewPublicSegment(t *testing.T, servers int) *Segment {
	t.Helper()
	s := NewEmptySegment(t, servers)
	s.StartPublicShop()
	return s
}

// StartPublicShop makes an empty segment one of NewPublicSegment.
func (s *Segment) StartPublicShop() {
	t := s.T
	t.Helper()
	lab.NeedNode(t)
	s.AddPublicNetwork()
	s.Nodes = s.Cluster()
	s.Nodes[0].Must("start", "-n", "store", "-i", "1", "-on-node", "h1", "-mode", "port", "-port", "127.0.0.1:5432", fixture.GoProgram(t))
	s.Nodes[0].Must("start", "-n", "shop", "-i", "1", lab.App(t, "dependent.js"))
}

// PlacePublic sets a public address so that the given server takes it, and waits until it serves.
func (s *Segment) PlacePublic(ip string, owner *lab.Node) {
	s.T.Helper()
	s.AwaitHealthy().Must("set", "-json", "address=")
	lab.Eventually(s.T, 30*time.Second, func() error {
		for _, n := range s.Nodes {
			if n.HasIP(ip) {
				return fmt.Errorf("%s still has %s", n.Name, ip)
			}
		}
		return nil
	})
	for _, n := range s.Others(owner) {
		n.CutPublic()
	}
	owner.Must("set", "-json", "address="+ip)
	s.Owner(ip)
	for _, n := range s.Others(owner) {
		n.MendPublic()
	}
	s.AwaitResponse(ip)
}
