package monitor

import (
	"reflect"
	"testing"
	"time"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

func TestUsageIsSplitByWhatCanSpread(t *testing.T) {
	var free, zoned, single, named spec.App
	zoned.Placement.Zone, single.Placement.Total, named.Placement.Nodes = "eu", 1, []string{"a"}
	step := api.UsageStep{Restricted: map[string]api.Demand{}}
	addWorker(&step, free, 1, false)
	addWorker(&step, zoned, 2, true)
	addWorker(&step, zoned, 4, false)
	addWorker(&step, zoned, 8, true)
	addWorker(&step, single, 16, true)
	addWorker(&step, named, 32, false)
	if step.Spread != 5 ||
		step.Doubtful != 10 ||
		step.Fixed != 48 ||
		len(step.Restricted) != 1 {
		t.Errorf("got %+v, want 5 spread, 10 doubtful, 48 fixed and one rule", step)
	}
	for _, got := range step.Restricted {
		if want := (api.Demand{Spread: 4, Doubtful: 10}); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestAppIsBusyOnlyWithAllItsWorkers(t *testing.T) {
	slot := func(app string, share float64, known bool) supervisor.Status {
		return supervisor.Status{App: app, Busy: supervisor.Busy{Share: share, Known: known}}
	}
	got := findBusyApp([]supervisor.Status{slot("a", 0.8, true), slot("a", 1, true), slot("b", 1, false), slot("d", 1, true),
		slot("c", busyLoopUtilization, true), slot("c", 1, true)})
	if got != "c" {
		t.Errorf("got %q, want c", got)
	}
}

func TestEvidenceComesFromServersOfTheApp(t *testing.T) {
	view := &cluster.View{Node: "self"}
	members := map[string]mesh.Member{}
	for name, zone := range map[string]string{"self": "eu", "a": "eu", "b": "us", "c": "us"} {
		members[name] = mesh.Member{Name: name, Zone: zone, Status: mesh.Alive}
	}
	view.SetMembers(members)
	m := New(Options{Cluster: view})
	var zoned, placed spec.App
	zoned.Placement.Zone, placed.Placed = "eu", map[string]int{"b": 1}
	for want, app := range map[string]spec.App{"a": zoned, "b": placed} {
		if got := m.chooseServers(app); len(got) != 1 || got[0].Name != want {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
	if got := len(m.chooseServers(spec.App{})); got != maxInspectedServers-1 {
		t.Errorf("got %d servers, want %d", got, maxInspectedServers-1)
	}
}

func TestInspectionsAreSharedAndBounded(t *testing.T) {
	in, done := newInspector(Options{}), make(chan struct{})
	close(done)
	want := api.Evidence{Node: "a", Workers: 2}
	for i := range maxInspectedApps + 2 {
		in.byApp[string(rune('a'+i))] = &inspection{startedAt: time.Now().Add(time.Hour), done: done, evidence: want}
	}
	in.byApp["stale"] = &inspection{startedAt: time.Now().Add(-2 * inspectionTTL), done: done}
	if got, err := in.inspectApp(t.Context(), api.Request{}, api.InspectRequest{App: "a"}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	if _, err := in.inspectApp(t.Context(), api.Request{}, api.InspectRequest{App: "stale"}); api.CodeOf(err) != api.CodeUnavailable {
		t.Errorf("got %v, want a refusal", err)
	}
}
