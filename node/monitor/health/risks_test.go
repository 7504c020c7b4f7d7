package health

import (
	"slices"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func newDatabaseApp(engine spec.Engine, nodes ...string) spec.App {
	app := spec.App{Name: "shop-" + string(engine)}
	app.Service.Connect, app.Placement.Nodes = "127.0.0.1:1", nodes
	app.Env = map[string]string{spec.DatabaseMark: spec.DatabaseID{Project: "shop", Engine: engine}.Secret(), spec.DatabaseUnit: "unit"}
	return app
}

func newShopCluster(nodes []string, apps ...spec.App) Cluster {
	c := Cluster{Config: &spec.Cluster{}, Members: nodes, Up: map[string]spec.Server{}, Reports: map[string]api.LocalStatus{}}
	for _, node := range nodes {
		c.Up[node] = spec.Server{Name: node}
	}
	for _, app := range apps {
		if !app.IsDatabase() {
			app.Name, app.Bundle.Project = "shop", "shop"
		} else {
			c.Reports[app.Placement.Nodes[0]] = api.LocalStatus{Workers: []api.WorkerStatus{{App: app.Name, Status: api.WorkerReady}}}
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
	members := func(app, problem string) Dependencies {
		state := &api.Replication{App: app, Members: []api.Replica{{Node: "a"}, {Node: "b"}, {Node: "c", Problem: problem}}}
		return Dependencies{FindReplication: api.Status{Replication: state}.FindReplication}
	}
	redis := newShopCluster(three, newDatabaseApp(spec.Redis, three...))
	withoutPrimary := newShopCluster(three, newDatabaseApp(spec.Redis, three...))
	clear(withoutPrimary.Reports)
	withoutServer := newShopCluster(three, newDatabaseApp(spec.Redis, "c"))
	delete(withoutServer.Up, "c")
	for _, c := range []struct {
		cluster Cluster
		needs   Dependencies
		want    string
	}{
		{newShopCluster(three, spec.App{}), Dependencies{}, survives},
		{newShopCluster(three, single(false)), Dependencies{}, survives},
		{newShopCluster(three[:2], single(false)), Dependencies{}, "shop: if b fails, shop is down"},
		{withFiles, Dependencies{}, "shop: if b fails, shop is down, the files in uploads are missing"},
		{newShopCluster(three, spec.App{}, newDatabaseApp(spec.Redis, "c")),
			Dependencies{OnlyBackups: map[string]string{"shop-redis": "a"}},
			"shop: if a fails, the last backup of shop-redis is missing; if c fails, shop-redis is down"},
		{replicated, members("", ""), survives},
		{replicated, members("", "its disk hangs"), "shop: if a or b fails, shop-postgres is down"},
		{redis, members("shop-redis", ""), survives},
		{redis, members("shop-redis", "its disk is full"), "shop: if a or b fails, shop-redis is down"},
		{withoutPrimary, members("shop-redis", "it is cut off"), "shop: shop-redis is down"},
		{withoutServer, Dependencies{}, "shop: c is down, so shop-redis is down"},
		{newShopCluster(three, spec.App{}), Dependencies{Lost: map[string][]string{"shop": {"shop-redis"}}}, "shop: shop-redis is lost"},
		{newShopCluster(three, site),
			Dependencies{Entrances: map[string][]string{"shop.example": three}},
			"shop: if a or b or c fails, plain A records still send visitors there"},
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
