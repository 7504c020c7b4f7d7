package cluster

import (
	"testing"
	"time"

	"meshnode/e2e/lab"
)

// Idle connections that a server forwards to a peer delay its stop or leave by the app's drain timeout, and no longer.
func TestServerStopsWithinTheDrainTime(t *testing.T) {
	lab.Alone(t)
	const drain = 4 * time.Second // Node.js itself ends connections that are idle for 5 s
	lab.NeedNode(t)
	l := lab.New(t, 3)
	nodes := l.Cluster()
	nodes[0].Must("start", "-n", "api", "-i", "1", "-on-node", "h1", "-mode", "port", "-port", "8080", "-drain-timeout", drain.String(), lab.App(t, "port.js"))
	for n, end := range map[*lab.Node]func() error{
		nodes[1]: func() error { return nodes[1].Stop(time.Minute) },
		nodes[2]: func() error {
			nodes[2].Must("leave")
			_, _, err := nodes[2].Exited(time.Minute)
			return err
		},
	} {
		if _, err := lab.Get(l.Client(false), n.URL(8080, "/")); err != nil {
			t.Fatal(err)
		}
		begun := time.Now()
		if err := end(); err != nil {
			t.Errorf("%s: %v", n.Name, err)
		}
		if took := time.Since(begun); took < drain/2 || took > 2*drain-time.Second {
			t.Errorf("%s ended within %v, want about %v", n.Name, took, drain)
		}
	}
}
