package assets

import (
	"maps"
	"slices"
	"testing"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func TestLocationThatLiftsAGuardGivesItUp(t *testing.T) {
	type locations = map[string]spec.Location
	office, password := spec.Rules{Allow: []string{"10.0.0.0/8"}}, spec.Rules{Users: map[string]string{"ann": "hash"}}
	noPassword, oneDenied := spec.Location{Off: []string{"basic_auth"}}, spec.Location{Rules: spec.Rules{Deny: []string{"10.0.0.1"}}}
	all := []string{spec.AllClients}
	allAllowed, allDenied := spec.Location{Rules: spec.Rules{Allow: all}}, spec.Location{Rules: spec.Rules{Deny: all}}
	admin, named := spec.Web{Locations: locations{"/admin": {Rules: password}}}, spec.Web{Locations: locations{"admin*": {Rules: password}}}
	for name, c := range map[string]struct {
		site    spec.Web
		pattern string
		added   spec.Location
		want    []string
	}{
		"off":                      {spec.Web{Rules: password}, "/assets", noPassword, []string{"basic_auth /assets"}},
		"allow: all":               {spec.Web{Rules: office}, "/a", allAllowed, []string{"allow /a"}},
		"deny adds to allow":       {spec.Web{Rules: office}, "/a", oneDenied, nil},
		"inside a guarded one":     {admin, "/admin/assets", spec.Location{MaxBody: 1}, nil},
		"off in a guarded one":     {admin, "/admin/assets", noPassword, []string{"basic_auth /admin/assets"}},
		"by a file's name":         {admin, "*.js", noPassword, []string{"basic_auth *.js"}},
		"beside a guarded one":     {admin, "/admin-help", oneDenied, nil},
		"before a guarded name":    {named, "*.js", oneDenied, nil},
		"behind a guarded name":    {named, "b*", oneDenied, nil},
		"it inherits the password": {spec.Web{Rules: password}, "/a", oneDenied, nil},
		"it denies all":            {spec.Web{Rules: office}, "*.map", allDenied, nil},
		"there was no guard":       {spec.Web{}, "*.js", noPassword, nil},
	} {
		var previous, app spec.App
		previous.Web, app.Web = c.site, c.site
		app.Web.Locations = locations{c.pattern: c.added}
		maps.Copy(app.Web.Locations, c.site.Locations)
		if got := listLostConditions(describeRelease(previous), describeRelease(app)); !slices.Equal(got, c.want) {
			t.Errorf("%s: %q are given up, want %q", name, got, c.want)
		}
	}
}

func TestNewPasswordWithAnOpenLocationGivesNothingUp(t *testing.T) {
	previous := api.AssetRelease{Conditions: []string{"basic_auth /admin"}}
	later := api.AssetRelease{Conditions: []string{"basic_auth", "basic_auth /admin"}, Exemptions: []string{"basic_auth /health"}}
	if lost := listLostConditions(previous, later); len(lost) > 0 {
		t.Errorf("%q are given up", lost)
	}
}

func TestLedgerWithoutOpeningsIsCompletedFromTheHistory(t *testing.T) {
	l, open := newTimeline(), spec.Location{Off: []string{"allow"}}
	l.view.app.Web.Rules.Allow, l.view.app.Web.Locations = []string{"10.0.0.0/8"}, map[string]spec.Location{"/health": open}
	for range 2 {
		l.propose(false)
		l.follow()
	}
	for i := range l.ledger.Releases {
		l.ledger.Releases[i].Exemptions = nil
	}
	table, _, _ := l.follow()
	expectServed(t, "after the upgrade", table, 1)
	l.propose(false)
	l.view.app.Web.Locations = map[string]spec.Location{"/health": open, "*.js": open}
	table, _, _ = l.follow()
	expectServed(t, "when the scripts are open to all", table)
}

func TestEncloses(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"/a/", "/a/b"}: true, {"/a", "=/a"}: true, {"/a*", "/ab"}: true, {"/a", "/ab"}: false, {"/a/b", "/a"}: false, {"/", "/a"}: true,
	} {
		if got := coversPath(pair[0], pair[1]); got != want {
			t.Errorf("%q: got %v, want %v", pair, got, want)
		}
	}
}

func TestRemovedGuardsAndFoldersAreGivenUp(t *testing.T) {
	var previous spec.App
	previous.Web.ClientCA, previous.Web.Root, previous.Web.Rules.Deny = "ca", spec.InRelease+"/dist", []string{spec.AllClients}
	got := listLostConditions(describeRelease(previous), describeRelease(spec.App{}))
	if want := []string{"client_ca", "deny", "root dist"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
