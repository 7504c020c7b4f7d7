package health

import (
	"fmt"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// The cluster has the servers up and down. The app has at most one worker, on up.
func TestAssess(t *testing.T) {
	ready, dead := []api.WorkerStatus{{Status: api.WorkerReady}}, []api.WorkerStatus{{Status: api.WorkerStandby, Problem: "down"}}
	on := func(nodes ...string) spec.Placement { return spec.Placement{Nodes: nodes} }
	single, pinned := spec.Placement{Total: 1}, spec.Placement{Total: 1, Pinned: true}
	for _, c := range []struct {
		rule                   spec.Placement
		connect, placed, files string
		workers                []api.WorkerStatus
		want                   string
	}{
		{workers: ready, want: "1/1"},
		{rule: on("up", "down"), workers: ready, want: "1/1"},
		{rule: on("up", "down"), connect: ":1", workers: ready, want: "1/2 warning replica_failing"},
		{rule: on("up"), connect: ":1", workers: dead, want: "0/1"},
		{rule: on("down"), connect: ":1", want: "0/1 critical app_down"},
		{rule: on("removed"), want: "0/1 critical app_down"},
		{rule: spec.Placement{Zone: "eu"}, want: "0/1 warning unplaced"},
		{rule: single, placed: "down", want: "0/1 critical app_down"},
		{rule: spec.Placement{Total: 2, Nodes: []string{"down"}}, placed: "down", want: "0/2 critical app_down"},
		{rule: pinned, placed: "down", files: "down", want: "0/1 critical pinned_away"},
		{rule: pinned, placed: "removed", files: "removed", want: "0/1 critical files_missing critical pinned_away"},
		{rule: pinned, placed: "up", files: "up (emptied)", want: "0/1 critical files_missing"},
		{rule: pinned, placed: "up", files: "removed", workers: ready, want: "1/1 warning files_missing"},
	} {
		app := spec.App{Name: "a"}
		app.Placement, app.Service.Connect, app.Placed = c.rule, c.connect, map[string]int{c.placed: 1}
		app.Bundle = spec.Bundle{Project: "a", SharedPaths: []string{"uploads"}}
		config := &spec.Cluster{Apps: spec.NewApps(map[string]spec.App{"a": app})}
		if c.files != "" {
			config.Data = config.Data.With("a", c.files, app.Bundle.SharedPaths)
		}
		report := api.LocalStatus{Progress: map[string]api.NodeProgress{"a": {Want: len(c.workers), Ready: len(c.workers)}}}
		r := Assess(Cluster{Config: config, Up: map[string]spec.Server{"up": {Name: "up"}}, Members: []string{"up", "down"},
			Reports: map[string]api.LocalStatus{"up": report}}, app, c.workers)
		got := fmt.Sprintf("%d/%d", r.Ready, r.Wanted)
		for _, w := range r.Findings {
			got += " " + w.Severity + " " + w.Code
		}
		if got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
