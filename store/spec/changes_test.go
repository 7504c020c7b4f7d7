package spec

import (
	"slices"
	"strings"
	"testing"
)

func TestOnlyRollouts(t *testing.T) {
	a := App{Name: "a", Standing: Standing{Created: 1, Modified: 1}}
	b := App{Name: "b", Standing: Standing{Created: 2, Modified: 2}}
	before := &Cluster{Apps: NewApps(map[string]App{"a": a, "b": b})}
	for what, test := range map[string]struct {
		change  func(*App)
		changed string
		only    bool
	}{
		"nothing":       {func(x *App) { *x = b }, "", true},
		"a reload":      {func(x *App) { x.Release, x.Rollout.Stable = 2, 1 }, "b", true},
		"a host":        {func(x *App) { x.Web.Hosts = []string{"b.test"} }, "b", false},
		"a port":        {func(x *App) { x.Learned = []string{":80"} }, "b", false},
		"created again": {func(x *App) { x.Created = 4 }, "b", false},
		"another app":   {func(x *App) { x.Name = "c" }, "bc", false},
	} {
		next := b
		next.Modified = 4
		test.change(&next)
		names, only := (&Cluster{Apps: NewApps(map[string]App{"a": a, next.Name: next})}).OnlyRollouts(before)
		if slices.Sort(names); strings.Join(names, "") != test.changed || only != test.only {
			t.Errorf("%s: %v, %v", what, names, only)
		}
	}
	if _, only := (&Cluster{Apps: before.Apps, Settings: map[string]string{SettingHTTPPort: "81"}}).OnlyRollouts(before); only {
		t.Error("a setting counts as a rollout")
	}
}

func TestRecordedChangesAreComplete(t *testing.T) {
	all := []*Cluster{{}}
	change := func(rollout Rollout, names ...string) *Cluster {
		before := all[len(all)-1]
		next := &Cluster{Index: before.Index + 1, Apps: before.Apps}
		for _, name := range names {
			next.Apps = next.Apps.With(name, App{Standing: Standing{Modified: next.Index, Rollout: rollout}})
		}
		next.RecordAny(before)
		all = append(all, next)
		for _, old := range all {
			equal(t, "changed apps", slices.Sorted(slices.Values(next.ChangedApps(old))), next.compareApps(old))
		}
		return next
	}
	change(Rollout{}, "a")
	change(Rollout{}, "b", "c")
	for range maxRecent + 1 {
		change(Rollout{}, "b")
	}
	for _, tt := range []struct {
		rollout Rollout
		want    bool
	}{{Rollout{Stable: 1}, true}, {Rollout{Stable: 1, Hold: 1}, false}, {Rollout{}, false}} {
		before := all[len(all)-1]
		equal(t, "in the middle of a rollout", change(tt.rollout, "a").IsMidRollout(before), tt.want)
	}
}
