package servers

import (
	"fmt"
	"slices"
	"testing"

	"meshnode/cmd/meshnode/servers/setup"
	"meshnode/cmd/meshnode/servers/setup/dbsetup"
	"meshnode/node/portable/api"
)

// replicaModel is four servers, of which "a" has the data.
type replicaModel struct {
	t         *testing.T
	stored    api.ReplicaSet
	facts     map[string]dbsetup.ReplicaFacts
	stepsLeft int
}

// replicate follows Replicator.Replicate, and reports whether it got to the end.
func (m *replicaModel) replicate(nodes []string, steps int) bool {
	r := &Replicator{set: m.stored, facts: m.facts}
	r.set.Primary, m.stepsLeft = "a", steps
	for i, node := range []string{"a", "b", "c", "d"} {
		r.status.Members = append(r.status.Members, api.MemberStatus{Node: node, Addr: fmt.Sprintf("192.0.2.%d:7946", i+1)})
	}
	members, fresh, err := r.planMembers(nodes)
	if err != nil {
		m.t.Fatal(err)
	}
	r.set.Members = members
	if len(fresh) > 0 && !m.runPlan(r, planAdditions(r.set, fresh)) {
		return false
	}
	return m.runPlan(r, planStart(r.set, r.listFormerMembers()))
}

func (m *replicaModel) runPlan(r *Replicator, plan []plannedStep) bool {
	for _, s := range plan {
		if m.stepsLeft == 0 {
			return false
		}
		m.stepsLeft--
		if s.step == stepSave {
			r.set.Name, r.set.Revision = "set", r.set.Revision+1
			m.stored = r.set
		}
		for _, node := range s.nodes {
			m.facts[node] = m.applyStep(r.set, s.step, node)
		}
	}
	return true
}

func (m *replicaModel) applyStep(set api.ReplicaSet, step setup.ReplicaStep, node string) dbsetup.ReplicaFacts {
	f := m.facts[node]
	switch step {
	case setup.SetDataAside, setup.RunAlone:
		if (step == setup.SetDataAside && f.IsPrimary) ||
			(m.stored.Has(node) && f.Member == m.stored.Find(node).Name) {
			m.t.Fatalf("%q has hit %s, which has the data or is a member", step, node)
		}
		return dbsetup.ReplicaFacts{IsPrimary: f.IsPrimary}
	case setup.ConfigureReplica:
		if f.Member != "" && f.Member != set.Find(node).Name {
			m.t.Fatalf("%s still has the files of another attempt", node)
		}
		f.Set, f.Member = "set", set.Find(node).Name
	case setup.StartReplica:
		if m.stored.Find(node).Name != f.Member {
			m.t.Fatalf("Patroni starts on %s before its record", node)
		}
		f.IsMember = true
	default:
	}
	return f
}

func TestReplicationIsInterruptedAfterEveryStep(t *testing.T) {
	const whole = 100
	first, second := []string{"a", "b", "c"}, []string{"a", "b", "d"}
	for steps, hasEnded := 0, false; !hasEnded; steps++ {
		m := &replicaModel{t: t, facts: map[string]dbsetup.ReplicaFacts{"a": {IsPrimary: true}}}
		hasEnded = true
		for _, nodes := range [][]string{first, second} {
			hasEnded = m.replicate(nodes, steps) && hasEnded
			m.replicate(nodes, whole)
			for node, f := range m.facts {
				if f.IsMember != slices.Contains(nodes, node) || f.Member != m.stored.Find(node).Name {
					t.Fatalf("interrupted after %d steps for %v, %s ends as %+v", steps, nodes, node, f)
				}
			}
		}
	}
}
