package node

import (
	"reflect"
	"testing"

	"meshnode/mesh"
	"meshnode/node/address"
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
		records [][]mesh.AppLoad
		servers int
		want    address.Reach
	}{
		{[][]mesh.AppLoad{db, site}, 3, address.Reach{}},
		{[][]mesh.AppLoad{db}, 2, address.Reach{Unserved: 1, Names: []string{"site"}}},
		{[][]mesh.AppLoad{site}, 3, address.Reach{Impaired: 1, Minority: true}},
		{[][]mesh.AppLoad{db, {{App: "site", Ready: 1, Hung: true}}}, 2, address.Reach{Impaired: 1}},
	} {
		if got := computeReach(apps, c.records, 2*len(c.records) < c.servers); !reflect.DeepEqual(got, c.want) {
			t.Errorf("case %d: %+v, want %+v", i, got, c.want)
		}
	}
	if r := computeReach(apps.Without("db"), [][]mesh.AppLoad{site}, true); r.Minority {
		t.Error("a minority counts although no app has a primary")
	}
}
