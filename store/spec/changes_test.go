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
