package rules

import (
	"fmt"
	"slices"
	"testing"

	"meshnode/store/spec"
)

func TestNamedPutsGuardsFirstAndInheritsItsPart(t *testing.T) {
	site := spec.Web{Locations: map[string]spec.Location{
		"/path": {}, "*.a": {Port: 2, Rules: spec.Rules{StripPath: true}}, "*.e": {MaxBody: 5},
		"*.b": {Rules: spec.Rules{Allow: []string{"all"}}}, "*.c": {Rules: spec.Rules{Deny: []string{"all"}}},
		"*.d": {Rules: spec.Rules{Users: map[string]string{"ann": "x"}}},
	}}
	var got []string
	for _, p := range NamedParts(site, Part{Path: "/p", Strip: "/s", Port: 1, Web: spec.Web{MaxBody: 9}}) {
		got = append(got, fmt.Sprint(p.Path, " ", p.Strip, " ", p.Port, p.Web.MaxBody))
	}
	want := []string{"/p *.b /s 1 9", "/p *.c /s 1 9", "/p *.d /s 1 9", "/p *.e /s 1 5", "/p *.a /s 2 9"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestStripped(t *testing.T) {
	site := spec.Web{Paths: []string{"/a/", "=/b", "/c*"}}
	if got := StrippedPrefixes(site); got != nil {
		t.Errorf("got %q without strip_path, want none", got)
	}
	site.Rules.StripPath = true
	if got, want := StrippedPrefixes(site), []string{"/a", "/b", "/c"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
