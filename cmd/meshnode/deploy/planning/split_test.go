package planning

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func TestKnownDataIsNotSplit(t *testing.T) {
	single, pinned, onA := spec.Placement{Total: 1}, spec.Placement{Total: 1, Pinned: true}, spec.Placement{Nodes: []string{"a"}}
	lowdb, sqlite := spec.Clue{Kind: "database", Source: "lowdb"}, spec.Clue{Kind: "database", Source: "SQLite in x.db", IsSeen: true}
	const found = spec.FoundInRelease + "/db"
	for name, tt := range map[string]struct {
		from, to        spec.Placement
		clue            spec.Clue
		path, holders   string
		sibling, refuse string
	}{
		"no data":                   {from: single, clue: lowdb},
		"found data":                {from: pinned, path: found, holders: "a", refuse: "only a has its data (db)"},
		"declared data":             {from: onA, clue: sqlite, path: "data", holders: "a", refuse: "only a has its data"},
		"a declared cache":          {from: onA, path: "data", holders: "a"},
		"a database elsewhere":      {from: pinned, clue: sqlite, refuse: "its data (x.db)"},
		"SQLite on its server":      {from: pinned, to: onA, clue: sqlite, path: found, holders: "a"},
		"a JSON file on its server": {from: pinned, to: onA, clue: lowdb, path: found, holders: "a", refuse: "overwrite"},
		"a sibling's data":          {from: pinned, path: found, holders: "a", sibling: "web"},
		"split before":              {path: found, holders: "a"},
		"every server has some":     {from: single, path: found, holders: "a b"},
	} {
		old := spec.App{Name: "shop"}.WithScaling(spec.Scaling{Clues: []spec.Clue{tt.clue}})
		old.Bundle, old.Project = spec.Bundle{Name: "files", Project: "shop", SharedPaths: []string{"data"}}, "shop"
		app := old.Clone()
		old.Placement, old.Placed, app.Placement = tt.from, map[string]int{"a": 1}, tt.to
		current := Cluster{Apps: api.Apps{"shop": old},
			Servers:  []api.MemberStatus{{Node: "a", Status: "alive"}, {Node: "b", Status: "alive"}},
			Projects: []api.Project{{Name: "shop", Apps: []api.Outline{{Name: cmp.Or(tt.sibling, "shop")}}}}}
		for node := range strings.FieldsSeq(tt.holders) {
			current.Data = current.Data.With("shop", node, []string{tt.path})
		}
		err := Plan{current: current}.checkSplit(old, app)
		if (err == nil) != (tt.refuse == "") || !strings.Contains(fmt.Sprint(err), tt.refuse) {
			t.Errorf("%s: got %v, want %q", name, err, tt.refuse)
		}
	}
}
