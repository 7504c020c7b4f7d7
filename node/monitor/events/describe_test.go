package events

import (
	"strings"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// textOf joins the texts of events, prefixing warnings with "!".
func textOf(events []api.Event) string {
	var texts []string
	for _, e := range events {
		if e.Severity != "" {
			e.Text = "!" + e.Text
		}
		texts = append(texts, e.Text)
	}
	return strings.Join(texts, "; ")
}

// clusterWith returns a configuration whose app web was last modified at index.
func clusterWith(index, release uint64, stopped bool, deployments ...spec.Deployment) *spec.Cluster {
	app := spec.App{Name: "web"}
	app.Created, app.Modified, app.Release, app.Newest, app.Stopped = 1, index, release, release, stopped
	c := &spec.Cluster{ID: "c1", Index: index, Apps: spec.NewApps(map[string]spec.App{"web": app})}
	c.Deployments = deployments
	return c
}

func TestChangesOfAppsAndDeployments(t *testing.T) {
	deployment := func(state spec.Outcome, item spec.Item) spec.Deployment {
		item.App, item.State = "web", state
		return spec.Deployment{ID: 7, Project: "web", State: state, Items: []spec.Item{item}}
	}
	running, done := deployment(spec.Running, spec.Item{}), deployment(spec.Done, spec.Item{Release: 2})
	takenBack := deployment(spec.RolledBack, spec.Item{Failure: spec.Failure{Node: "h2", Why: "exit code 1"}})
	ofTwoApps := running
	ofTwoApps.Items = []spec.Item{{App: "web"}, {App: "worker"}}
	for _, c := range []struct {
		before, now *spec.Cluster
		want        string
	}{
		{clusterWith(1, 1, false), clusterWith(2, 1, false), ""},
		{clusterWith(1, 1, false), clusterWith(2, 2, false), "web gets release 2"},
		{clusterWith(1, 1, false), clusterWith(2, 1, true), "web was stopped"},
		{clusterWith(1, 1, true), clusterWith(2, 1, false), "web was started"},
		{clusterWith(1, 1, false), &spec.Cluster{ID: "c1", Index: 2}, "web was deleted"},
		{clusterWith(1, 1, false), clusterWith(2, 2, false, running), "the deploy of web has begun"},
		{clusterWith(2, 2, false, running), clusterWith(3, 2, false, done), "the deploy of web is done: web runs release 2"},
		{clusterWith(1, 1, false), clusterWith(3, 2, false, done),
			"the deploy of web has begun; the deploy of web is done: web runs release 2"},
		{clusterWith(2, 2, false, running), clusterWith(3, 1, false, takenBack),
			"!the deploy of web was taken back: web on h2: exit code 1"},
		{clusterWith(3, 2, false, done), clusterWith(4, 3, false, done), "web gets release 3"},
		{clusterWith(1, 1, false, ofTwoApps), clusterWith(2, 2, false, ofTwoApps), "web gets release 2"},
		{clusterWith(2, 2, false, running), clusterWith(3, 2, true, running), "web was stopped"},
	} {
		if got := textOf(DescribeChange(c.before, c.now)); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestChangesOfCertificates(t *testing.T) {
	const issued = "acme/certificates/wildcard_.shop.test.crt"
	old := spec.Secret{Modified: 1, Time: 100}
	for _, c := range []struct {
		name string
		now  spec.Secret
		want string
	}{
		{issued, spec.Secret{Modified: 2, Time: 200}, "a certificate for *.shop.test was issued"},
		{issued, spec.Secret{Modified: 2, Time: 100}, ""}, // sealed with a new cluster key
		{"acme/certificates/shop.test.key", spec.Secret{Modified: 2, Time: 200}, ""},
		{spec.ImportedPrefix + "shop.test", spec.Secret{Modified: 2, Time: 200}, "a certificate for shop.test was imported"},
	} {
		before := &spec.Cluster{Index: 1, Secrets: map[string]spec.Secret{c.name: old}}
		now := &spec.Cluster{Index: 2, Secrets: map[string]spec.Secret{c.name: c.now}}
		if got := textOf(DescribeChange(before, now)); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestMovesOfWorkers(t *testing.T) {
	placed := func(index uint64, total int, servers map[string]int) *spec.Cluster {
		c := clusterWith(index, 1, false)
		app := c.Apps.Get("web")
		app.Placement.Total, app.Placed = total, servers
		c.Apps = c.Apps.With("web", app)
		return c
	}
	for _, c := range []struct {
		total       int
		before, now map[string]int
		want        string
	}{
		{1, map[string]int{"h1": 1}, map[string]int{"h2": 1}, "web moves from h1 to h2"},
		{4, map[string]int{"h1": 2, "h2": 1, "h3": 1}, map[string]int{"h2": 2, "h3": 2}, "workers of web move from h1 to h2, h3"},
		{2, map[string]int{"h1": 1}, map[string]int{"h1": 1, "h2": 1}, ""},
		// Moving an app off a live server takes these two changes.
		{1, map[string]int{"h1": 1}, nil, "web is taken off h1"},
		{1, nil, map[string]int{"h2": 1}, "web is placed on h2"},
	} {
		if got := textOf(DescribeChange(placed(1, c.total, c.before), placed(2, c.total, c.now))); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
