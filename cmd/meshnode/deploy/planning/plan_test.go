package planning

import (
	"strings"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func TestStoppedAppStartsOnlyIfAsked(t *testing.T) {
	app := spec.App{Name: "api", Command: []string{"api"}, Dir: "/"}.WithDefaults()
	old := app
	old.Stopped = true
	for want, o := range map[string]Options{"api: unchanged\n": {}, "api: is stopped, and is started\n": {Start: true}} {
		if got := Describe(NewPlan(Cluster{Apps: api.Apps{"api": old}}, []spec.App{app}, o).Changes); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestWhereAnAppWouldRun(t *testing.T) {
	servers := []api.MemberStatus{{Node: "a", Status: "alive"}, {Node: "b", Status: "suspect"}, {Node: "c", Status: "failed"},
		{Node: "d", Status: "alive", Standing: api.Standing{NoWorkers: true}}}
	for want, p := range map[string]spec.Placement{
		"":                             {},
		"a, b":                         {Nodes: []string{"a", "b", "c", "d"}},
		"a (2 workers), b (2 workers)": {Total: 4},
		"no server that is up":         {Nodes: []string{"c"}},
	} {
		if got := (Plan{current: Cluster{Servers: servers}}).describeServers(spec.App{Care: spec.Care{Placement: p}}); got != want {
			t.Errorf("%+v: got %q, want %q", p, got, want)
		}
	}
}
