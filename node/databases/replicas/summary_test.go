package replicas

import (
	"fmt"
	"testing"

	"meshnode/node/portable/api"
)

func TestSummarize(t *testing.T) {
	set := api.ReplicaSet{Name: "set", Timeline: 2,
		Members: []api.ReplicaMember{{Node: "a", Name: "a-1"}, {Node: "b", Name: "b-1"}, {Node: "c", Name: "c-1"}}}
	primary := &api.LocalReplica{IsPrimary: true, Timeline: 2, Lags: map[string]uint64{"b-1": 7, "c-1": 0}}
	standby, former := &api.LocalReplica{IsSynchronous: true}, &api.LocalReplica{IsRunning: true, IsPrimary: true, Timeline: 1}
	for want, all := range map[string][Size]*api.LocalReplica{
		"a true 7 ": {primary, standby, standby},
		"a false 7 on c, the node does not answer":                       {primary, standby, nil},
		"a false 7 on c, the standby is catching up":                     {primary, standby, {}},
		"a false 7 on b, no etcd":                                        {primary, {IsSynchronous: true, Problem: "no etcd"}, standby},
		"c false 7 on a, PostgreSQL follows no primary":                  {former, standby, primary},
		" false 0 on a, PostgreSQL follows no primary; on b, x; on c, x": {former, {Problem: "x"}, {Problem: "x"}},
	} {
		reports := make(map[string]api.LocalStatus)
		for i, m := range set.Members {
			reports[m.Node] = api.LocalStatus{LocalInsights: api.LocalInsights{Replica: all[i]}}
		}
		r := Summarize(set, "", reports)
		got := fmt.Sprintf("%s %t %d %s", r.Primary, r.Survives, r.Members[1].Lag, r.DescribeProblems(""))
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRunningStandbyIsNotDownDuringAFailover(t *testing.T) {
	set := api.ReplicaSet{Name: "set", Members: []api.ReplicaMember{{Node: "a", Name: "a-1"}, {Node: "b", Name: "b-1"}}}
	running := api.LocalStatus{LocalInsights: api.LocalInsights{Replica: &api.LocalReplica{IsRunning: true}}}
	got := Summarize(set, "", map[string]api.LocalStatus{"b": running}).Members
	if got[0].Role != api.ReplicaDown || got[1].Role != api.ReplicaWaiting {
		t.Errorf("got %+v, want a down and b waiting", got)
	}
}

func TestBlockedPathEndsThePromise(t *testing.T) {
	set := api.ReplicaSet{Name: "set", Members: []api.ReplicaMember{{Node: "a", Name: "a"}, {Node: "b", Name: "b"}, {Node: "c", Name: "c"}}}
	for problem, want := range map[string]string{"": "on b, port 25435 of c does not answer",
		"the disk is full": "on c, the disk is full"} {
		reports := make(map[string]api.LocalStatus)
		for node, r := range map[string]*api.LocalReplica{"a": {IsPrimary: true, Lags: map[string]uint64{"b": 0, "c": 0}},
			"b": {IsSynchronous: true, Blocked: map[string]uint16{"c": 25435}}, "c": {IsSynchronous: true, Problem: problem}} {
			reports[node] = api.LocalStatus{LocalInsights: api.LocalInsights{Replica: r}}
		}
		state := Summarize(set, "", reports)
		if state.Survives ||
			state.DescribeProblems("") != want ||
			state.CheckSpare("c") != nil ||
			state.CheckSpare("a") == nil {
			t.Errorf("got %+v, want %q", state, want)
		}
	}
}

func TestMemberThatMissesBothOthersIsNoHelp(t *testing.T) {
	set := api.ReplicaSet{Name: "set", Members: []api.ReplicaMember{{Node: "a", Name: "a"}, {Node: "b", Name: "b"}, {Node: "c", Name: "c"}}}
	reports := make(map[string]api.LocalStatus)
	for node, r := range map[string]*api.LocalReplica{"a": {IsPrimary: true, Lags: map[string]uint64{"b": 0, "c": 0}},
		"b": {IsSynchronous: true, Blocked: map[string]uint16{"a": 25435, "c": 25435}}, "c": {IsSynchronous: true}} {
		reports[node] = api.LocalStatus{LocalInsights: api.LocalInsights{Replica: r}}
	}
	state := Summarize(set, "", reports)
	if state.CheckSpare("a") == nil || state.CheckSpare("b") != nil || state.CheckSpare("c") == nil {
		t.Errorf("got %+v", state)
	}
}
