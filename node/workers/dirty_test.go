package workers

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

func TestReviewTakesChangedApps(t *testing.T) {
	var r dirtySet
	round := func(modified map[string]uint64, want string) {
		t.Helper()
		c := &spec.Cluster{Apps: spec.NewApps(make(map[string]spec.App))}
		for name, index := range modified {
			c.Apps = c.Apps.With(name, spec.App{Standing: spec.Standing{Modified: index}})
		}
		r.beginRound(c, func() []supervisor.Status { return []supervisor.Status{{App: "orphan"}} })
		if got := strings.Join(slices.Sorted(maps.Keys(r.apps)), " "); got != want {
			t.Errorf("looks at %q, want %q", got, want)
		}
	}
	round(map[string]uint64{"a": 1, "b": 2, "c": 3}, "a b c orphan")
	clear(r.apps)
	round(map[string]uint64{"a": 1, "b": 4, "c": 3}, "b")
	round(map[string]uint64{"a": 1, "b": 4}, "b c")
	r.resyncDue.Store(true)
	round(map[string]uint64{"a": 1, "b": 4}, "a b orphan")
}
