package replicas

import (
	"cmp"
	"fmt"
	"slices"

	"meshnode/node/portable/api"
)

// Size is the number of members. With two, neither could tell a dead server from a split network.
const Size = 3

// Summarize joins the reports of the servers that have answered. app names a Redis, and "" PostgreSQL. It returns nil if
// there is no replica set.
func Summarize(set api.ReplicaSet, app string, reports map[string]api.LocalStatus) *api.Replication {
	if set.Name == "" {
		return nil
	}
	out := api.Replication{App: app}
	program := "Redis"
	if app == "" {
		program = "PostgreSQL"
	}
	var primary api.LocalReplica
	for _, node := range set.ListNodes() {
		r := reports[node].FindReplica(app)
		// A former primary may not know of its successor yet.
		if r.IsPrimary && r.Timeline >= max(primary.Timeline, set.Timeline) {
			out.Primary, primary = node, r
		}
	}
	for _, node := range set.ListNodes() {
		r := reports[node].FindReplica(app)
		lag, follows := primary.Lags[set.Find(node).Name]
		m := api.Replica{Node: node, Role: api.ReplicaStandby, Lag: lag, Problem: r.Problem, IsFull: r.IsFull}
		switch {
		case node == out.Primary:
			m.Role = api.ReplicaPrimary
		case !follows && r.IsRunning:
			m.Role, m.Problem = api.ReplicaWaiting, cmp.Or(m.Problem, program+" follows no primary")
		case !follows:
			m.Role, m.Problem = api.ReplicaDown, cmp.Or(m.Problem, program+" does not answer")
		case !r.IsSynchronous:
			m.Problem = cmp.Or(m.Problem, "the standby is catching up")
		}
		out.Members = append(out.Members, m)
	}
	addBlockedPaths(&out, reports)
	out.Survives = len(out.Members) == Size && out.DescribeProblems("") == ""
	out.Verdict = out.Judge()
	return &out
}

// addBlockedPaths blames no member for missing another that has a problem itself.
func addBlockedPaths(state *api.Replication, reports map[string]api.LocalStatus) {
	before := api.Replication{Members: slices.Clone(state.Members)}
	for i, m := range before.Members {
		mayBeBlamed := m.Problem == "" || (m.Role != api.ReplicaDown && !m.IsFull)
		var missed []string
		for _, other := range before.Members {
			port := reports[m.Node].FindReplica(state.App).Blocked[other.Node]
			if port != 0 && other.Problem == "" && mayBeBlamed {
				state.Members[i].Problem = fmt.Sprintf("port %d of %s does not answer", port, other.Node)
				missed = append(missed, other.Node)
			}
		}
		if len(missed) == 1 { // one that misses both is no help without either
			state.Members[i].Misses = missed[0]
		}
	}
}
