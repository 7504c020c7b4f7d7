package rules

import (
	"fmt"
	"strings"
	"testing"

	"meshnode/store/spec"
)

func TestAddressRulesOfALocation(t *testing.T) {
	parse := func(text string) spec.Rules {
		allow, deny, _ := strings.Cut(text, "|")
		return spec.Rules{Allow: strings.Fields(allow), Deny: strings.Fields(deny)}
	}
	for _, c := range []struct{ inherited, own, want string }{ // each is "allow | deny"
		{"10.0.0.0/8 |", "| 10.0.0.7", "[10.0.0.0/8] [10.0.0.7]"},
		{"10.0.0.0/8 |", "| all", "[] [all]"},
		{"10.1.0.0/16 |", "| 10.0.0.0/8", "[] [all]"},
		{"10.0.0.0/8 ::1 |", "| ::/0", "[10.0.0.0/8] [::/0]"},
		{"10.0.0.0/8 | 10.0.0.7", "all |", "[all] [10.0.0.7]"},
		{"| all", "all |", "[all] []"},
		{"| 10.0.0.7", "10.0.0.7/32 |", "[10.0.0.7/32] []"},
		{"| 10.0.0.7", "| 10.0.0.8", "[] [10.0.0.7 10.0.0.8]"},
	} {
		allow, deny := mergeAddresses(parse(c.inherited), parse(c.own))
		if got := fmt.Sprint(allow, deny); got != c.want {
			t.Errorf("%s below %s: got %s, want %s", c.own, c.inherited, got, c.want)
		}
	}
}

func TestPartInheritsGuardsButNoOtherSettings(t *testing.T) {
	hourly := spec.Rate{Requests: 1, Seconds: 3600}
	site := spec.Web{Locations: map[string]spec.Location{
		"/a":     {Rules: spec.Rules{Users: map[string]string{"ann": "x"}, Headers: []string{"A: 1"}}, RateLimit: hourly, MaxBody: 1},
		"/a/b":   {MaxBody: 2},
		"/a/b/c": {Off: []string{"basic_auth"}},
	}}
	var got []string
	for _, p := range Parts(site) {
		got = append(got, fmt.Sprint(len(p.Web.Rules.Users), len(p.Web.Rules.Headers), p.Web.MaxBody, " ", p.LimitOrigin))
	}
	if want := "1 1 1 /a, 1 0 2 /a, 0 0 2 /a"; strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
