package node

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"meshnode/mesh"
	"meshnode/node/traffic/address"
	"meshnode/store/spec"
)

func TestReachCountsAppsWithClientsAndNoWorker(t *testing.T) {
	port := []string{"127.0.0.1:5432"}
	apps := spec.NewApps(map[string]spec.App{
		"db":      {Name: "db", Listen: port, Care: spec.Care{Service: spec.Service{Serves: "true"}}},
		"queue":   {Name: "queue"},
		"site":    {Name: "site", Care: spec.Care{Web: spec.Web{Hosts: []string{"example.com"}}}},
		"stopped": {Name: "stopped", Listen: port, Stopped: true},
	})
	db, site := []mesh.AppLoad{{App: "db", Ready: 1}}, []mesh.AppLoad{{App: "db", Coming: true}, {App: "site", Ready: 1}}
	for i, c := range []struct {
		seen sight
		want address.Reach
	}{
		{sight{records: [][]mesh.AppLoad{db, site}}, address.Reach{}},
		{sight{records: [][]mesh.AppLoad{db}}, address.Reach{Unserved: 1, Names: []string{"site"}, ServesNone: true, IsUseless: true}},
		{sight{records: [][]mesh.AppLoad{site}, isMinority: true},
			address.Reach{Impaired: 1, ServesNone: true, IsMinority: true, MayHaveOldPrimary: true}},
		{sight{records: [][]mesh.AppLoad{db, {{App: "site", Ready: 1, Hung: true}}}}, address.Reach{Impaired: 1}},
	} {
		if got := computeReach(apps, c.seen); !reflect.DeepEqual(got, c.want) {
			t.Errorf("case %d: %+v, want %+v", i, got, c.want)
		}
	}
	if r := computeReach(apps.Without("db"), sight{records: [][]mesh.AppLoad{site}, isMinority: true}); r.MayHaveOldPrimary {
		t.Error("it fears for a primary although no app has one")
	}
}

// newSplitApps returns the named ones of two sites, a database of the shop's project, and one of no project.
func newSplitApps(names string) spec.Apps {
	apps := make(map[string]spec.App)
	for name := range strings.FieldsSeq(names) {
		app := spec.App{Name: name}
		switch name {
		case "shop", "blog":
			app.Bundle.Project, app.Web.Hosts = name, []string{name + ".test"}
		case "shop-db":
			app.Env = map[string]string{spec.DatabaseMark: spec.DatabaseID{Project: "shop", Engine: spec.Postgres}.Secret()}
			fallthrough
		default:
			app.Listen, app.Service.Connect = []string{"127.0.0.1:5432"}, "127.0.0.1:15432"
		}
		if name != "shop" {
			app.Placement.Nodes = []string{"web-1"}
		}
		apps[name] = app
	}
	return spec.NewApps(apps)
}

func seeWorkers(names string, isMinority bool) sight {
	seen := sight{isMinority: isMinority}
	for name := range strings.FieldsSeq(names) {
		seen.records = append(seen.records, []mesh.AppLoad{{App: name, Ready: 1}})
	}
	return seen
}

func TestSplitFavoursTheSideThatServesMost(t *testing.T) {
	for name, c := range map[string]struct {
		apps          string
		better, worse sight
	}{
		"the lone server has a blog":    {"shop blog db", seeWorkers("shop db", false), seeWorkers("shop blog", true)},
		"it has every app":              {"shop blog", seeWorkers("shop", false), seeWorkers("shop blog", true)},
		"it has the only site":          {"blog", seeWorkers("blog", true), seeWorkers("", false)},
		"it has the shop's database":    {"shop shop-db", seeWorkers("shop shop-db", true), seeWorkers("shop", false)},
		"it has everybody's database":   {"shop blog db", seeWorkers("shop db", true), seeWorkers("shop blog", false)},
		"a database is down for both":   {"shop blog db", seeWorkers("shop", false), seeWorkers("shop blog", true)},
		"it has a database of the blog": {"shop blog db shop-db", seeWorkers("shop shop-db", false), seeWorkers("shop blog db", true)},
		"no side has a majority":        {"shop blog shop-db", seeWorkers("shop shop-db", true), seeWorkers("shop blog", true)},
	} {
		apps := newSplitApps(c.apps)
		better, worse := computeReach(apps, c.better), computeReach(apps, c.worse)
		if better.Penalty() >= worse.Penalty() {
			t.Errorf("%s: %+v is no better than %+v", name, better, worse)
		}
	}
}

func TestServerIsUselessOnlyIfNoSiteCanWork(t *testing.T) {
	for apps, want := range map[string]bool{"shop blog": false, "shop db": false, "db": false, "shop shop-db": true, "blog": true} {
		if computeReach(newSplitApps(apps), seeWorkers("shop", true)).IsUseless != want {
			t.Errorf("with %s: got %v", apps, !want)
		}
	}
}

func TestLargeClusterJudgesTheAppsThatItFollowsInFull(t *testing.T) {
	for isMinority, want := range map[bool][]string{false: {"blog"}, true: {"blog", "shop"}} {
		got := computeReach(newSplitApps("shop blog"), sight{isMinority: isMinority, sampleSize: 16}).Names
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("minority %v: lacks %v, want %v", isMinority, got, want)
		}
	}
}
