package rules

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"meshnode/store/spec"
)

// A location overrides the site's settings key by key. The longest matching location wins, but inherits the guards around it.
func TestParts(t *testing.T) {
	site := spec.Web{Paths: []string{"/shop", "/shop/old"}, MaxBody: 10, Edge: spec.Edge{RateLimit: spec.Rate{Requests: 1, Seconds: 1}}, Rules: spec.Rules{StripPath: true, Headers: []string{"A: site"}, Allow: []string{"10.0.0.0/8"},
		Deny: []string{"10.0.0.1"}, Users: map[string]string{"ann": "x"}, ErrorPages: map[string]string{"404": "/a", "5xx": "/b"}},
		Locations: map[string]spec.Location{
			"/shop/admin":     {Rules: spec.Rules{Headers: []string{"A: admin"}, Deny: []string{"all"}, ErrorPages: map[string]string{"404": "/c"}}, MaxBody: 50},
			"/shop/admin/api": {Rules: spec.Rules{StripPath: true}, Port: 8081, ResponseTimeout: -1},
			"/":               {Off: []string{"basic_auth", "headers", "max_body", "rate_limit", "allow", "deny", "error_pages"}},
			"/raw":            {Off: []string{"strip_path"}},
		}}
	got := make(map[string]Part)
	for _, p := range Parts(site) {
		got[p.Path] = p
		p.Web.Locations, p.Web.Paths = nil, nil
	}
	open := spec.Web{Rules: spec.Rules{StripPath: true, ErrorPages: map[string]string{}}}
	admin := spec.Web{MaxBody: 50, Rules: spec.Rules{StripPath: true, Headers: []string{"A: site", "A: admin"}, Deny: []string{"all"},
		ErrorPages: map[string]string{"404": "/c", "5xx": "/b"}}}
	raw := spec.Web{Rules: spec.Rules{StripPath: true, Headers: site.Rules.Headers, ErrorPages: site.Rules.ErrorPages}}
	api := raw
	api.ResponseTimeout, api.MaxBody, api.Rules.Deny = -1, 50, []string{"all"}
	want := map[string]Part{
		"/":               {Web: open},
		"/shop":           {Web: open, Strip: "/shop"},
		"/shop/old":       {Web: open, Strip: "/shop/old"},
		"/shop/admin":     {Web: admin, Strip: "/shop"},
		"/shop/admin/api": {Web: api, Strip: "/shop/admin/api", Port: 8081},
		"/raw":            {Web: raw},
	}
	for path, w := range want {
		w.AuthOrigin, w.LimitOrigin = "/", "/"
		w.Path, w.Web.Paths, w.Web.Locations = path, site.Paths, site.Locations
		if diff := cmp.Diff(w, got[path]); diff != "" {
			t.Errorf("%s: (-want +got)\n%s", path, diff)
		}
		delete(got, path)
	}
	if len(got) > 0 || len(Parts(spec.Web{Paths: []string{"/a"}})) > 0 {
		t.Errorf("further parts: %v", got)
	}
}

func TestPages(t *testing.T) {
	pages := map[string]string{"404": "a", "4xx": "b", "503": "c"}
	for status, want := range map[int]string{404: "a", 403: "b", 503: "c", 502: ""} {
		if got := FindErrorPage(pages, status); got != want {
			t.Errorf("%d: %q, want %q", status, got, want)
		}
	}
	if Build(Part{}) != nil {
		t.Error("a site without rules has some")
	}
}
