package rules

import (
	"net/netip"
	"reflect"
	"testing"

	"meshnode/balancer/web"
	"meshnode/store/spec"
)

func TestOfPassesEveryRule(t *testing.T) {
	got := Build(Part{Strip: "/s", Port: 8, Web: spec.Web{Rules: spec.Rules{Allow: []string{"10.0.0.0/8"}, Deny: []string{"10.1.0.0/16"},
		RequestHeaders: []string{"B: 2"}, Headers: []string{"expires: never", "Cache-Control: Public", "Cache-Control: max-age=5",
			"Cache-Control: max-age=0", "A: public"}}}})
	all := []web.HeaderEdit{{Name: "expires", Value: "never"}, {Name: "Cache-Control", Value: "Public"},
		{Name: "Cache-Control", Value: "max-age=5"}, {Name: "Cache-Control", Value: "max-age=0"}, {Name: "A", Value: "public"}}
	want := &web.Rules{StripPrefix: "/s", Port: 8, Redirects: web.NewRedirects(nil), ResponseHeaders: web.NewHeaderEdits(all),
		ErrorHeaders:   web.NewHeaderEdits(all[3:]), // caches must not keep errors
		RequestHeaders: web.NewHeaderEdits([]web.HeaderEdit{{Name: "B", Value: "2"}}),
		Access: web.NewAccess([]netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")},
			[]netip.Prefix{netip.MustParsePrefix("10.1.0.0/16")})}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	moved := []spec.Redirect{{From: "a.test/old", To: "/new", Code: 307}}
	for _, p := range []Part{{Strip: "/s"}, {Port: 8}, {Web: spec.Web{Redirects: moved}}} {
		if Build(p) == nil {
			t.Errorf("%+v has no rules", p)
		}
	}
	if got, want :=
		convertRedirects(moved), []web.Redirect{{Host: "a.test", Path: "/old", To: "/new", Code: 307}}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
