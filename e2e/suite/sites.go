package suite

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// StartSites has three servers serve an app's requests on port 80.
func StartSites(t *testing.T, args ...string) (*lab.Lab, []*lab.Node) {
	t.Helper()
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	nodes[1].Must("start", append([]string{"-n", "web", "-i", "2"}, args...)...)
	return l, nodes
}

// AwaitAllServe waits until the workers of all three servers answer what is asked at one.
func AwaitAllServe(t *testing.T, c *http.Client, at *lab.Node) {
	t.Helper()
	lab.Eventually(t, 20*time.Second, func() error {
		by, err := lab.Many(c, at.URL(80, "/?ms=20"), 48, 24)
		if err == nil && len(by) < 6 {
			err = fmt.Errorf("served by %v", by)
		}
		return err
	})
}
