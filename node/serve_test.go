package node

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"meshnode/node/cluster"
	"meshnode/node/cluster/join"
	"meshnode/node/cluster/leader"
	"meshnode/node/control"
	"meshnode/node/portable/api"
	"meshnode/node/traffic/dataplane"
	"meshnode/node/traffic/visitors"
	"meshnode/node/workers"
	"meshnode/node/workers/delivery"
)

// The node's routes match the table of API operations: none is missing, and operator and peer operations are not mixed up.
func TestEveryOperationIsAnswered(t *testing.T) {
	j := &join.Joiner{Admissions: &join.AdmissionDesk{}, Cluster: &cluster.View{}}
	insights := &control.Insights{}
	n := &Node{joiner: j, leader: leader.New(leader.Options{}), reporting: reporting{insights: insights},
		control: control.New(control.Options{Insights: insights, Joiner: j, Plane: &dataplane.Plane{}, Workers: &workers.Workers{},
			Folder: &join.Folder{Dir: t.TempDir()}}),
		workers: &workers.Workers{Files: &delivery.Delivery{}}}
	defer n.control.Close()
	n.visitors.Store(&visitors.Monitor{})
	n.life.routes = newExtraRoutes(nil, nil, nil, nil)
	var got string
	for _, routes := range [][]api.Route{n.operatorRoutes(), n.peerRoutes()} {
		var lines []string
		for _, r := range routes {
			lines = append(lines, r.String())
		}
		slices.Sort(lines)
		got += strings.Join(lines, "\n") + "\n"
	}
	want, err := os.ReadFile("portable/api/testdata/operations.txt")
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(string(want), got); d != "" {
		t.Errorf("operations (-want +got):\n%s", d)
	}
}
