package control

import (
	"testing"

	"meshnode/store/spec"
)

func TestChangedGuards(t *testing.T) {
	site := func(rules spec.Rules, locations map[string]spec.Location) (app spec.App) {
		app.Web.Rules, app.Web.Locations = rules, locations
		return app
	}
	password := func(hash string) spec.Rules { return spec.Rules{Users: map[string]string{"ann": hash}} }
	var open, withCA spec.App
	withCA.Web.ClientCA = "certificate"
	files := spec.App{Command: []string{spec.Self, "serve"}, Env: map[string]string{spec.BasicAuthUser: "ann", spec.BasicAuthPassword: "a"}}
	for _, c := range []struct {
		old, app spec.App
		want     string
	}{
		{open, site(password("a"), nil), ""},
		{site(password("a"), nil), site(password("a"), nil), ""},
		{site(password("a"), nil), open, "removes basic_auth"},
		{site(password("a"), nil), site(password("b"), nil), "changes basic_auth"},
		{site(spec.Rules{Allow: []string{"10.0.0.1"}, Deny: []string{"all"}}, nil), open, "removes allow, removes deny"},
		{site(spec.Rules{}, map[string]spec.Location{"/admin": {Rules: password("a")}}), open, "removes basic_auth of /admin"},
		{site(password("a"), nil), site(password("a"), map[string]spec.Location{"/a": {Off: []string{"basic_auth"}}}),
			"adds basic_auth: false of /a"},
		{withCA, open, "removes client_ca"},
		{files, open, "removes the password of its files"},
	} {
		if got := changedGuards(c.old, c.app); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
}
