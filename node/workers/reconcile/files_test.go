package reconcile

import (
	"testing"

	"meshnode/store/spec"
)

func TestPinnedAppsWithTheSameFilesShareAServer(t *testing.T) {
	pinned := func(name, project, path string) spec.App {
		app := spec.App{Name: name}
		app.Placement = spec.Placement{Total: 1, Pinned: true}
		app.Bundle = spec.Bundle{Name: "b", Project: project, SharedPaths: []string{path}}
		return app
	}
	web, placed := pinned("web", "shop", "data"), pinned("worker", "shop", "data")
	web.Placed, placed.Placed = map[string]int{"h2": 1}, map[string]int{"h3": 1}
	c := &spec.Cluster{Apps: spec.NewApps(map[string]spec.App{"web": web})}
	for name, tt := range map[string]struct {
		app              spec.App
		serversWithFiles []string
		want             string
	}{
		"the same path":           {pinned("worker", "shop", "data"), nil, "h2"},
		"another path":            {pinned("worker", "shop", "cache"), nil, "h1h2h3"},
		"another project":         {pinned("worker", "blog", "data"), nil, "h1h2h3"},
		"it has its own data":     {placed, []string{"h1"}, "h1h2h3"},
		"its files are elsewhere": {pinned("worker", "shop", "data"), []string{"h3"}, "h3"},
		"two servers have files":  {pinned("worker", "shop", "data"), []string{"h1", "h2"}, "h2"},
		"their server is down":    {pinned("worker", "shop", "data"), []string{"h4"}, ""},
	} {
		got := ""
		for _, host := range ApplyFileAffinity([]Host{{Name: "h1"}, {Name: "h2"}, {Name: "h3"}}, tt.app, tt.serversWithFiles,
			c.Apps.All()) {
			got += host.Name
		}
		if got != tt.want {
			t.Errorf("%s: it may run on %s, want %s", name, got, tt.want)
		}
	}
}

func TestServersWithFilesGetWorkersFirstAndKeepThemLongest(t *testing.T) {
	hosts := []Host{{Name: "a", HasFiles: true, OtherWorkers: 5}, {Name: "b"}}
	for _, current := range []map[string]int{nil, {"a": 1, "b": 1}} {
		if got := Spread(1, current, hosts); got["a"] != 1 {
			t.Errorf("from %v: got %v, want the worker on a", current, got)
		}
	}
}
