package spec

import (
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"testing"
)

func TestAppsNeverChange(t *testing.T) {
	first := NewApps(map[string]App{"b": {Name: "b", Workers: 1}, "d": {Name: "d"}})
	changed := first.With("b", App{Name: "b", Workers: 2})
	added := changed.With("c", App{Name: "c"}).With("a", App{Name: "a"})
	removed := added.Without("b").Without("unknown")
	for _, c := range []struct {
		table   Apps
		names   []string
		workers int
	}{{first, []string{"b", "d"}, 1}, {changed, []string{"b", "d"}, 2}, {added, []string{"a", "b", "c", "d"}, 2}, {removed, []string{"a", "c", "d"}, 0}} {
		if got := slices.Collect(c.table.Names()); !slices.Equal(got, c.names) || c.table.Get("b").Workers != c.workers {
			t.Errorf("names %q and %d workers, want %q and %d", got, c.table.Get("b").Workers, c.names, c.workers)
		}
		for name, app := range c.table.All() {
			if found, ok := c.table.Lookup(name); !ok || app.Name != name || found.Name != name {
				t.Errorf("%q: All has %q, Lookup has %q", name, app.Name, found.Name)
			}
		}
	}
}

// Snapshots, the hash of the configuration and the API all depend on this form.
func TestAppsAreAnObjectInJSON(t *testing.T) {
	for _, byName := range []map[string]App{{}, {"<b>": {Name: "<b>"}, "ä": {Name: "ä", Env: map[string]string{"A": "&\u2028"}}}} {
		want, err := json.Marshal(byName)
		if err != nil {
			t.Fatal(err)
		}
		got, err := json.Marshal(NewApps(byName))
		if err != nil || string(got) != string(want) {
			t.Errorf("got %s, %v; want %s", got, err, want)
		}
		var back Apps
		if err := json.Unmarshal(got, &back); err != nil || !reflect.DeepEqual(back, NewApps(byName)) {
			t.Errorf("%s came back as %v, %v", got, back, err)
		}
	}
}

func TestChangingAnAppCopiesNoOther(t *testing.T) {
	var table Apps
	for i := range 300 {
		table = table.With(strconv.Itoa(i), App{})
	}
	if n := testing.AllocsPerRun(10, func() { table = table.With("7", App{Workers: 1}) }); n > 2 {
		t.Errorf("%v allocations, want one for the app and one for the pointers", n)
	}
}
