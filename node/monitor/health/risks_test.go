package health

import (
	"slices"
	"testing"

	"meshnode/node/api"
	"meshnode/store/spec"
)

func newDatabaseApp(engine spec.Engine, nodes ...string) spec.App {
	app := spec.App{Name: "shop-" + string(engine)}
	app.Service.Connect, app.Placement.Nodes = "127.0.0.1:1", nodes
	app.Env = map[string]string{spec.DatabaseMark: spec.DatabaseID{Project: "shop", Engine: engine}.Secret(), spec.DatabaseUnit: "unit"}
	return app
}

func newShopCluster(nodes []string, apps ...spec.App) Cluster {
	c := Cluster{Config: &spec.Cluster{}, Members: nodes, Up: map[string]spec.Server{}}
	for _, node := range nodes {
		c.Up[node] = spec.Server{Name: node}
	}
	for _, app := range apps {
		if !app.IsDatabase() {
			app.Name, app.Bundle.Project = "shop", "shop"
		}
		c.Config.Apps = c.Config.Apps.With(app.Name, app)
	}
	return c
}

func TestRisksOfAProject(t *testing.T) {
	const survives = "shop survives the loss of any server"
	three := []string{"a", "b", "c"}
	single := func(isPinned bool) (app spec.App) {
		app.Placement, app.Placed = spec.Placement{Total: 1, Pinned: isPinned}, map[string]int{"b": 1}
		return app
	}
	var site spec.App
	site.Web.Hosts = []string{"shop.example"}
	withFiles := newShopCluster(three, single(true))
	withFiles.Config.Data = spec.DataMap{"shop": {"b": {"uploads"}}}
	replicated := newShopCluster(three, newDatabaseApp(spec.Postgres, three...))
	members := func(problem string) *api.Replication {
		return &api.Replication{Members: []api.Replica{{Node: "a"}, {Node: "b"}, {Node: "c", Problem: problem}}}
	}
	for _, c := range []struct {
		cluster Cluster
		needs   Dependencies
		want    string
	}{
		{newShopCluster(three, spec.App{}), Dependencies{}, survives},
		{newShopCluster(three, single(false)), Dependencies{}, survives},
		{newShopCluster(three[:2], single(false)), Dependencies{}, "shop: without b, shop is down"},
		{withFiles, Dependencies{}, "shop: without b, shop is down, the files in uploads are missing"},
		{newShopCluster(three, spec.App{}, newDatabaseApp(spec.Redis, "c")),
			Dependencies{OnlyBackups: map[string]string{"shop-redis": "a"}},
			"shop: without a, the last backup of shop-redis is missing; without c, shop-redis is down"},
		{replicated, Dependencies{Replication: members("")}, survives},
		{replicated, Dependencies{Replication: members("its disk hangs")}, "shop: without a or b, shop-postgres is down"},
		{newShopCluster(three, site),
			Dependencies{Entrances: map[string][]string{"shop.example": three}},
			"shop: without a or b or c, plain A records still send visitors there"},
	} {
		c.needs.Voters, c.needs.SelectValuable = len(c.cluster.Members), slices.Clone
		risks := ListRisks(c.cluster, c.needs)
		if len(risks) != 1 || risks[0].Verdict != c.want {
			t.Errorf("got %+v, want %q", risks, c.want)
		}
	}
}

func TestPlannedRestartIsNotCritical(t *testing.T) {
	app := newDatabaseApp(spec.Postgres, "a", "b", "c")
	c := newShopCluster(app.Placement.Nodes, app)
	for unit, want := range map[string]string{"unit": api.SeverityNote, "another": api.SeverityCritical} {
		c.Reports = map[string]api.LocalStatus{"b": {LocalInsights: api.LocalInsights{Restarting: []string{unit}}}}
		found := Assess(c, app, nil).Findings
		if len(found) != 1 || found[0].Severity != want {
			t.Errorf("while %s restarts: %+v", unit, found)
		}
	}
}
