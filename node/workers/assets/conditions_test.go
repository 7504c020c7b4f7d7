package assets

import (
	"maps"
	"slices"
	"testing"

	"meshnode/node/api"
	"meshnode/store/spec"
)

func TestLocationThatLiftsAGuardGivesItUp(t *testing.T) {
	type locations = map[string]spec.Location
	office, password := spec.Rules{Allow: []string{"10.0.0.0/8"}}, spec.Rules{Users: map[string]string{"ann": "hash"}}
	noPassword, oneDenied := spec.Location{Off: []string{"basic_auth"}}, spec.Location{Rules: spec.Rules{Deny: []string{"10.0.0.1"}}}
	anybody := []string{spec.Anybody}
	allAllowed, allDenied := spec.Location{Rules: spec.Rules{Allow: anybody}}, spec.Location{Rules: spec.Rules{Deny: anybody}}
	admin := spec.Web{Locations: locations{"/admin": {Rules: password}}}
	for name, c := range map[string]struct {
		site  spec.Web
		place string
		added spec.Location
		want  []string
	}{
		"off":                      {spec.Web{Rules: password}, "/assets", noPassword, []string{"basic_auth /assets"}},
		"allow: all":               {spec.Web{Rules: office}, "/a", allAllowed, []string{"allow /a"}},
		"deny replaces allow":      {spec.Web{Rules: office}, "/a", oneDenied, []string{"allow /a"}},
		"inside a guarded one":     {admin, "/admin/assets", spec.Location{MaxBody: 1}, []string{"basic_auth /admin/assets"}},
		"by a file's name":         {admin, "*.js", noPassword, []string{"basic_auth *.js"}},
		"beside a guarded one":     {admin, "/api", oneDenied, nil},
		"it inherits the password": {spec.Web{Rules: password}, "/a", oneDenied, nil},
		"it denies all":            {spec.Web{Rules: office}, "*.map", allDenied, nil},
		"there was no guard":       {spec.Web{}, "*.js", noPassword, nil},
	} {
		var former, app spec.App
		former.Web, app.Web = c.site, c.site
		app.Web.Locations = locations{c.place: c.added}
		maps.Copy(app.Web.Locations, c.site.Locations)
		present := describeRelease(app)
		if got := listGivenUp(describeRelease(former), present); !slices.Equal(got, c.want) {
			t.Errorf("%s: %q are given up, want %q", name, got, c.want)
		}
		if unrecorded := (api.AssetRelease{Conditions: present.Conditions}); !meetsConditions(present, unrecorded) {
			t.Errorf("%s: a release of a ledger without openings is dropped", name)
		}
	}
}

func TestGuardThatComesAndGoesLosesNoSharedFile(t *testing.T) {
	l := newTimeline()
	for range 2 {
		l.propose(false)
		l.follow()
	}
	l.view.app.Web.Rules.Allow = []string{"10.0.0.0/8"}
	l.follow()
	l.propose(false)
	l.view.app.Web.Rules.Allow = nil
	l.ledger = followApp(l.ledger, l.view, l.now)
	l.loadOf(l.ledger.Releases[0]).manifest = &manifest{files: []assetFile{{url: scriptOf(3)}}}
	table, _ := l.load()
	expectAnswered(t, "when the guard is gone", table, 1, 2, "vendor")
}
