package fsm

import (
	"slices"
	"testing"

	"meshnode/store/spec"
)

// The changed apps that a state derives from recent commands match a full comparison with any earlier state. An incrementally updated
// selection matches a full scan too.
func TestRememberedChangesAreAllChanges(t *testing.T) {
	m := New(nil)
	states := []*spec.Cluster{m.State()}
	var selection spec.Selection
	matches := func(_ *spec.Cluster, a spec.App) bool { return a.Modified%3 != 0 }
	for i, data := range randomLog(t, 1, 300) {
		m.Apply(uint64(2*i+1), data) // raft's own entries leave gaps
		now := m.State()
		noHistory := &spec.Cluster{Index: now.Index, Apps: now.Apps}
		for _, before := range states[max(len(states)-40, 0):] {
			got, want := now.ChangedApps(before), noHistory.ChangedApps(before)
			if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
				t.Fatalf("from %d to %d: %v, want %v", before.Index, now.Index, got, want)
			}
		}
		states = append(states, now)
		for _, c := range []*spec.Cluster{now, states[len(states)-2]} { // another goroutine may be behind
			var want []string
			for name, a := range c.Apps.All() {
				if matches(c, a) {
					want = append(want, name)
				}
			}
			if slices.Sort(want); !slices.Equal(selection.Filter(c, matches), want) {
				t.Fatalf("at %d: selected %v, want %v", c.Index, selection.Filter(c, matches), want)
			}
		}
	}
}
