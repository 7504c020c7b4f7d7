package deployment

import (
	"strings"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func newProjectApp(name string) spec.App {
	app := spec.App{Name: name, Command: []string{"node"}}
	app.Bundle = spec.Bundle{Name: "files", Project: "shop"}
	return app
}

func TestConversionGivesAllAppsOfAProjectItsUser(t *testing.T) {
	chosen, stopped := newProjectApp("worker"), newProjectApp("former")
	chosen.Process.User = "www-data"
	stopped.Stopped = true
	wanted := []DesiredApp{{App: newProjectApp("web")}, {App: chosen}, {App: stopped}}

	_, err := NewConversion(api.DeployRequest{Project: "shop"}, wanted, new(spec.Cluster)).Apply(api.OwnUserAnswer{IsAffected: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range wanted {
		if !w.App.Protection.HasOwnUser {
			t.Errorf("%s stays outside its project", w.App.Name)
		}
	}
}

func TestProjectThatHasRunAsRootNeedsConsent(t *testing.T) {
	state := &spec.Cluster{Apps: spec.NewApps(map[string]spec.App{"web": newProjectApp("web")})}
	for name, tt := range map[string]struct {
		hasConsent  bool
		servers     api.OwnUserAnswer
		said        string
		isConverted bool
	}{
		"unasked":                {servers: api.OwnUserAnswer{IsAffected: true}, said: "nothing was changed"},
		"with consent":           {hasConsent: true, servers: api.OwnUserAnswer{IsAffected: true}, said: "own user", isConverted: true},
		"where it is impossible": {servers: api.OwnUserAnswer{IsAffected: true, Obstacle: "no useradd"}, said: "because no useradd"},
		"where all are isolated": {},
	} {
		wanted := []DesiredApp{{App: newProjectApp("added")}}
		notes, err := NewConversion(api.DeployRequest{Project: "shop", Isolate: tt.hasConsent}, wanted, state).Apply(tt.servers)

		said := strings.Join(notes, "\n")
		if err != nil {
			said = err.Error()
		}
		isAsExpected := strings.Contains(said, tt.said) && (said == "") == (tt.said == "")
		if !isAsExpected || wanted[0].App.Protection.HasOwnUser != tt.isConverted {
			t.Errorf("%s: %+v, and %q", name, wanted[0].App.Protection, said)
		}
	}
}
