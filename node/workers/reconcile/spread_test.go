package reconcile

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestSpread(t *testing.T) {
	three := []Host{{Name: "c"}, {Name: "a"}, {Name: "b"}}
	for _, c := range []struct {
		name    string
		total   int
		current map[string]int
		hosts   []Host
		want    map[string]int
	}{
		{"one", 1, nil, three, map[string]int{"a": 1}},
		{"one, to the least busy", 1, nil, []Host{{Name: "a", OtherWorkers: 2}, {Name: "b", OtherWorkers: 1}}, map[string]int{"b": 1}},
		{"it stays", 1, map[string]int{"c": 1}, three, map[string]int{"c": 1}},
		{"it stays where it is busier", 1, map[string]int{"c": 1}, []Host{{Name: "c", OtherWorkers: 5}, {Name: "a"}},
			map[string]int{"c": 1}},
		{"its server is gone", 1, map[string]int{"x": 1}, three, map[string]int{"a": 1}},
		{"its server is away for a moment", 1, map[string]int{"b": 1}, []Host{{Name: "a"}, {Name: "b", Unavailable: true}},
			map[string]int{"b": 1}},
		{"none to one that is away", 1, nil, []Host{{Name: "a", Unavailable: true}}, map[string]int{}},
		{"no server", 1, map[string]int{"x": 1}, nil, map[string]int{}},
		{"evenly", 5, nil, three, map[string]int{"a": 2, "b": 2, "c": 1}},
		{"more", 4, map[string]int{"c": 2}, three, map[string]int{"a": 1, "b": 1, "c": 2}},
		{"fewer", 2, map[string]int{"a": 1, "b": 3}, three, map[string]int{"a": 1, "b": 1}},
		{"none", 0, map[string]int{"a": 1}, three, map[string]int{}},
		{"one of them is gone", 3, map[string]int{"a": 1, "b": 1, "x": 1}, three, map[string]int{"a": 1, "b": 1, "c": 1}},
	} {
		if d := cmp.Diff(c.want, Spread(c.total, c.current, c.hosts)); d != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, d)
		}
	}
}
