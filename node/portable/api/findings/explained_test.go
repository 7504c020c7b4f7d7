package findings

import (
	"reflect"
	"testing"

	"meshnode/node/portable/api"
)

func TestEffectsOfAConfinedRouteAreDropped(t *testing.T) {
	crashing := api.Warning{Code: confined.Code, App: "shop", Subject: "/pdf", Nodes: []string{"a", "b"}}
	flooding := api.Warning{Code: confined.Code, App: "shop", Subject: "/pdf"}
	onRoutes := func(k Kind, routes ...string) api.Warning {
		return api.Warning{Code: k.Code, App: "shop", Routes: routes}
	}
	onNodes := func(k Kind, nodes ...string) api.Warning { return api.Warning{Code: k.Code, App: "shop", Nodes: nodes} }
	for name, c := range map[string]struct {
		cause, other api.Warning
		isDropped    bool
	}{
		"slow without a route":     {flooding, onRoutes(Slow), true},
		"slow on that route":       {flooding, onRoutes(SlowCPU, "/pdf"), true},
		"slow on another one too":  {flooding, onRoutes(Slow, "/pdf", "/cart"), false},
		"failing on that route":    {flooding, onRoutes(Failing, "/pdf"), true},
		"failing without a route":  {flooding, onRoutes(Failing), false},
		"that route fails":         {flooding, onRoutes(RouteFailing, "/pdf"), true},
		"that route is abandoned":  {flooding, onRoutes(Abandoned, "/pdf"), true},
		"crashes":                  {crashing, onNodes(CrashLoop, "c"), true},
		"crashes beside a flood":   {flooding, onNodes(CrashLoop, "a"), false},
		"failed on those servers":  {crashing, onNodes(AppFailed, "a"), true},
		"failed elsewhere too":     {crashing, onNodes(AppFailed, "a", "c"), false},
		"unhealthy there":          {crashing, onNodes(WorkerUnhealthy, "b"), true},
		"unhealthy everywhere":     {crashing, onNodes(NoWorkerHealthy), false},
		"another app":              {flooding, api.Warning{Code: Slow.Code, App: "blog"}, false},
		"the same route again":     {crashing, flooding, true},
		"another route of the app": {crashing, api.Warning{Code: confined.Code, App: "shop", Subject: "/zip"}, false},
	} {
		want := []api.Warning{c.cause, c.other}
		if c.isDropped {
			want = want[:1]
		}
		if got := Explain([]api.Warning{c.cause, c.other}, nil); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}

func TestClueShowsOnlyInWhatItExplains(t *testing.T) {
	clues := []api.Warning{AwaitsDependency.New(App("shop"), "10.0.0.9:80")}
	if got := Explain(nil, clues); len(got) != 0 {
		t.Errorf("a clue became a finding: %+v", got)
	}
	got := Explain([]api.Warning{{Code: WorkerHung.Code, App: "shop", What: "it hangs"}}, clues)
	want := api.Warning{Code: WorkerHung.Code, App: "shop", What: "it hangs; the app's workers wait for 10.0.0.9:80",
		Remedy: SlowDependency.Remedy}
	if !reflect.DeepEqual(got, []api.Warning{want}) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
