package servers

import (
	"slices"
	"testing"

	"meshnode/node/portable/api"
)

func TestRebootNamesWhatIsDown(t *testing.T) {
	var status api.Status
	for _, node := range []string{"a", "b", "c"} {
		status.Members = append(status.Members, api.MemberStatus{Node: node, Role: "voter", Status: "alive"})
	}
	status.Apps = []api.AppStatus{{App: "shop"}, {App: "bot"}, {App: "shop-postgres"}, {App: "shop-redis", Replicated: true}}
	loss := api.ServerLoss{Node: "b", Down: []string{"shop-postgres", "shop-redis"}}
	status.Projects = []api.ProjectRisk{{Project: "shop", Losses: []api.ServerLoss{loss}}}
	var workers []api.WorkerStatus
	for _, w := range [][2]string{{"shop", "a"}, {"shop", "b"}, {"bot", "a"}, {"shop-redis", "c"}} {
		workers = append(workers, api.WorkerStatus{App: w[0], Node: w[1], Status: api.WorkerReady})
	}
	expect := func(node string, want ...string) {
		t.Helper()
		got := listOutages(status, workers, node)
		if !slices.Equal(got, want) {
			t.Errorf("without %s: got %q, want %q", node, got, want)
		}
	}
	expect("a", "bot stops until its server is back, or another has taken it")
	expect("b", "shop-postgres is down")
	expect("c")
	status.Members[0].Status = "failed"
	expect("c", "nothing can be changed, and apps with total: 1 stop")
}
