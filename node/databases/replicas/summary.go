package replicas

import (
	"cmp"

	"meshnode/node/api"
)

// Size is the number of members. With two, neither could tell a dead server from a split network.
const Size = 3

// Summarize joins the reports of the servers that have answered. It returns nil if there is no replica set.
func Summarize(set api.ReplicaSet, reports map[string]api.LocalStatus) *api.Replication {
	if set.Name == "" {
		return nil
	}
	var out api.Replication
	var primary api.LocalReplica
	for _, node := range set.ListNodes() {
		r := reports[node].Replica
		// A former primary may not know of its successor yet.
		if r != nil && r.IsPrimary && r.Timeline >= max(primary.Timeline, set.Timeline) {
			out.Primary, primary = node, *r
		}
	}
	for _, node := range set.ListNodes() {
		r := cmp.Or(reports[node].Replica, &api.LocalReplica{Problem: "the node does not answer"})
		lag, follows := primary.Lags[set.Find(node).Name]
		m := api.Replica{Node: node, Role: api.ReplicaStandby, Lag: lag, Problem: r.Problem}
		switch {
		case node == out.Primary:
			m.Role = api.ReplicaPrimary
		case !follows && r.IsRunning:
			m.Role, m.Problem = api.ReplicaWaiting, cmp.Or(m.Problem, "PostgreSQL follows no primary")
		case !follows:
			m.Role, m.Problem = api.ReplicaDown, cmp.Or(m.Problem, "PostgreSQL does not answer")
		case !r.IsSynchronous:
			m.Problem = cmp.Or(m.Problem, "the standby is catching up")
		}
		out.Members = append(out.Members, m)
	}
	out.Survives = len(out.Members) == Size && out.DescribeProblems("") == ""
	return &out
}
