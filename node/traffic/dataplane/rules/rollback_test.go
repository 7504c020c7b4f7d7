package rules

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"meshnode/store/spec"
)

// parseGuards reads entries like "/admin:password=a", "site:allow=10.0.0.0/8" and "/x:off=basic_auth". "/x" is an empty location.
func parseGuards(text string) spec.Web {
	places := map[string]spec.Location{}
	for entry := range strings.FieldsSeq(text) {
		path, setting, _ := strings.Cut(entry, ":")
		key, value, _ := strings.Cut(setting, "=")
		l := places[path]
		switch key {
		case "password":
			l.Users = map[string]string{"ann": value}
		case "allow":
			l.Allow = append(l.Allow, value)
		case "deny":
			l.Deny = append(l.Deny, value)
		case "off":
			l.Off = append(l.Off, value)
		}
		places[path] = l
	}
	site := places["site"]
	delete(places, "site")
	return spec.Web{Rules: site.Rules, Locations: places}
}

func TestRollbackKeepsTheCurrentGuards(t *testing.T) {
	for name, c := range map[string]struct{ past, current, want string }{
		"a new password":            {"/admin:password=leaked", "/admin:password=fresh", "/admin:password=fresh"},
		"a guard was added":         {"", "site:password=a /health:off=basic_auth", "site:password=a /health:off=basic_auth"},
		"a guard went with code":    {"/admin:password=a *.sql:deny=all", "", "/admin:password=a *.sql:deny=all"},
		"a guard has moved outward": {"/admin/x:password=leaked", "/admin:password=fresh", "/admin:password=fresh /admin/x"},
		"an open path was closed":   {"site:password=a /x:off=basic_auth", "site:password=a", "site:password=a /x"},
		"the office has moved":      {"/m:allow=10.1.0.0/16", "site:allow=10.2.0.0/16", "site:allow=10.2.0.0/16 /m"},
		"below an open path": {"site:password=a /api:off=basic_auth /api/x:password=b", "site:password=c /api:off=basic_auth",
			"site:password=c /api:off=basic_auth /api/x:password=b"},
		"below a wider rule": {"site:allow=10.0.0.0/8 /m:allow=10.1.0.0/16", "site:allow=10.0.0.0/8",
			"site:allow=10.0.0.0/8 /m:allow=10.1.0.0/16"},
		"a block went with code": {"/m:deny=10.0.0.1", "", "/m:deny=10.0.0.1"},
		"the blocked clients":    {"site:deny=10.0.0.1", "site:deny=10.0.0.2", "site:deny=10.0.0.2"},
	} {
		got := KeepGuards(parseGuards(c.past), parseGuards(c.current))
		if d := cmp.Diff(parseGuards(c.want), got, cmpopts.EquateEmpty()); d != "" {
			t.Errorf("%s (-want +got):\n%s", name, d)
		}
	}
}
