package servers

import (
	"fmt"
	"strings"
	"testing"

	"meshnode/cmd/meshnode/servers/setup/dbsetup"
	"meshnode/node/portable/api"
)

func TestChooseReplicaNodes(t *testing.T) {
	// The first letter of a name is its zone. The primary is on a2, and a3 has a problem.
	state := &api.Replication{Members: []api.Replica{{Node: "a3", Problem: "etcd is down"}}}
	for _, c := range []struct{ members, up, named, want string }{
		{"", "a1 a2 a3 a4", "", "[a2 a1 a3]"},
		{"", "a1 a2 b1 b2 c1", "", "[a2 b1 c1]"},
		{"", "a1 a2 a3 a4", "a4 a2 a4", "[a2 a4 a1]"},
		{"a2 a3 a4", "a1 a2 a3 a4 b1", "", "[a2 a4 a3]"},
		{"a2 a3 a4", "a1 a2 a4", "", "[a2 a4 a1]"},
		{"a2 a3 a4", "a1 a2 a3 a4", "a1", "[a1 a2 a4]"},
		{"", "a1 a2", "", "need three"},
		{"", "a1 a2 a3", "a9", `"a9" is not`},
		{"a2 a3 a4", "a1 a3 a4", "", `"a2" is not`},
		{"", "a1 a2 a3 a4", "a1 a3 a4", "at most two"},
	} {
		set := api.ReplicaSet{Primary: "a2"}
		for node := range strings.FieldsSeq(c.members) {
			set.Members = append(set.Members, api.ReplicaMember{Node: node, Name: node})
		}
		var up []api.MemberStatus
		for node := range strings.FieldsSeq(c.up) {
			up = append(up, api.MemberStatus{Node: node, Zone: node[:1]})
		}
		got := fmt.Sprint(chooseReplicaNodes(set, state, up, strings.Fields(c.named)))
		if !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestWorkingMemberStaysWhileAnotherIsBroken(t *testing.T) {
	status := api.Status{Members: []api.MemberStatus{{Node: "broken", Status: "alive"}, {Node: "working", Status: "alive"}},
		Replication: &api.Replication{Members: []api.Replica{{Node: "broken", Problem: "etcd is down"}, {Node: "working"}}}}
	if checkRemovable(status, "working") == nil || checkRemovable(status, "broken") != nil {
		t.Error("want only the broken member to be removable")
	}
}

func TestUndoWithoutARecordNamesEveryRisk(t *testing.T) {
	standby := dbsetup.ReplicaFacts{IsMember: true, DataVersion: "15"}
	primary := dbsetup.ReplicaFacts{IsMember: true, DataVersion: "15", IsPrimary: true}
	facts := map[string]dbsetup.ReplicaFacts{"a": standby, "b": primary, "c": {}}
	for unused, want := range map[string]string{
		"a":   "[b] []",
		"b":   "[a] [a would go on, but is no primary and may lack the last writes b runs the primary, whose data would be moved aside]",
		"a b": "[] [the data on a would be moved aside b runs the primary, whose data would be moved aside]",
	} {
		got := fmt.Sprint(planUnrecorded(facts, strings.Fields(unused)))
		if got != want {
			t.Errorf("without %s: got %s, want %s", unused, got, want)
		}
	}
}
