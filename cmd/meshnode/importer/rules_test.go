package importer

import (
	"fmt"
	"testing"
)

// NGINX's first-match access rules become lists in which the smallest network wins. Shadowed rules are dropped.
func TestLists(t *testing.T) {
	in, out := func(n string) aclRule { return aclRule{n, true} }, func(n string) aclRule { return aclRule{n, false} }
	for _, c := range []struct {
		all  []aclRule
		want string
	}{
		{[]aclRule{in("10.0.0.0/8"), out("all")}, "[10.0.0.0/8] []"},
		{[]aclRule{out("10.0.0.66"), in("10.0.0.0/8"), out("all")}, "[10.0.0.0/8] [10.0.0.66]"},
		{[]aclRule{in("10.0.0.0/8"), out("10.0.0.66"), out("all")}, "[10.0.0.0/8] []"},
		{[]aclRule{out("all"), in("10.0.0.0/8")}, "[] [all]"},
		{[]aclRule{out("192.0.2.1")}, "[] [192.0.2.1]"},
		{[]aclRule{in("192.0.2.1"), out("192.0.2.0/24")}, "[192.0.2.1 all] [192.0.2.0/24]"},
		{[]aclRule{in("10.0.0.0/8")}, "[] []"},
		{[]aclRule{in("all"), out("10.0.0.0/8")}, "[] []"},
		{[]aclRule{in("2001:db8::/32"), out("all")}, "[2001:db8::/32] []"},
	} {
		allow, deny := buildAccessLists(c.all)
		if got := fmt.Sprint(allow, deny); got != c.want {
			t.Errorf("%v: %s, want %s", c.all, got, c.want)
		}
	}
}

func TestExpressions(t *testing.T) {
	for pattern, want := range map[string]string{
		`\.php$`: "[] [*.php] true", `\.(css|jpe?g)$`: "[] [*.css *.jpeg *.jpg] true", `/\.`: "[] [.*] true", `/\.ht`: "[] [.ht*] true", `/\.(?!well-known).*`: "[] [.*] true",
		`(^|/)\.`: "[] [.*] true", `^/api`: "[/api*] [] true", `^/api/`: "[/api] [] true", `^/(admin|internal)(/|$)`: "[/admin /internal] [] true", `^/api/(.*)$`: "[/api] [] true",
		`^/v(\d+)/`: "[/v*] [] false", `^/static/.*\.js$`: "[/static] [] false", `(wp-config|xmlrpc)`: "[] [*wp-config* *xmlrpc*] true", `/files/.*\.php$`: "[] [*.php] false", `^/(a|b)$`: "[=/a =/b] [] true",
		`^(?!/api).*$`: "[/] [] false", `.*`: "[/] [] true", `(`: "[] [] false", `(a|b|c|d|e|f|g|h|i)(a|b|c|d|e|f|g|h|i)`: "[/] [] false",
	} {
		paths, names, exact := translateRegexp(pattern)
		if got := fmt.Sprint(paths, names, exact); got != want {
			t.Errorf("%s: %s, want %s", pattern, got, want)
		}
	}
}
