package suite

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// StartSites starts three servers that serve an app on port 80.
func StartSites(t *testing.T, args ...string) (*lab.Lab, []*lab.Node) {
	t.Helper()
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	nodes[1].Must("start", append([]string{"-n", "web", "-i", "2"}, args...)...)
	return l, nodes
}

// AwaitAllServe waits until requests to one server reach the workers of all three.
func AwaitAllServe(t *testing.T, c *http.Client, n *lab.Node) {
	t.Helper()
	lab.Eventually(t, 20*time.Second, func() error {
		workers, err := lab.Many(c, n.URL(80, "/?ms=20"), 48, 24)
		if err == nil && len(workers) < 6 {
			err = fmt.Errorf("served by %v", workers)
		}
		return err
	})
}
