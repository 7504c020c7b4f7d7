package dataplane

import (
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"meshnode/store/spec"
)

func drawPath(random *rand.Rand) string {
	segments := []string{"a", "a", "A", "ab", "b", "a.sql"}
	path := ""
	for range 1 + random.IntN(3) {
		path += "/" + segments[random.IntN(len(segments))]
	}
	return path
}

func drawPattern(random *rand.Rand) string {
	path := drawPath(random)
	patterns := []string{path, path, path, path + "*", "=" + path, "*.sql", "a*", "b*"}
	return patterns[random.IntN(len(patterns))]
}

// drawGuard returns rules of which all but the last refuse this test's client.
func drawGuard(random *rand.Rand) spec.Rules {
	all := []spec.Rules{{Users: map[string]string{"ann": "{SHA}x"}}, {Allow: []string{"10.0.0.0/8"}}, {Deny: []string{"all"}},
		{Deny: []string{"127.0.0.0/8"}}, {}}
	return all[random.IntN(len(all))]
}

// The added location may raise a limit or refuse one more address, but names no key that would let this client in.
func testNoLocationOpensAPathUnasked(t *testing.T, p *testPlane) {
	random := rand.New(rand.NewPCG(123, 1))
	harmless := []spec.Location{{}, {Rules: spec.Rules{Headers: []string{"A: 1"}}}, {ResponseTimeout: 5}, {MaxBody: 1 << 20},
		{Rules: spec.Rules{Deny: []string{"192.0.2.7"}}}}
	isRefused := func(host, path string) bool { return strings.HasPrefix(p.get(host, path), "40") }
	guarded := 0
	for range 150 {
		before := spec.Web{Hosts: []string{"before.test"}, TLS: spec.TLSOff, Locations: map[string]spec.Location{}}
		if random.IntN(4) == 0 {
			before.Rules = drawGuard(random)
		}
		for range 4 {
			before.Locations[drawPattern(random)] = spec.Location{Rules: drawGuard(random)}
		}
		after, added := before, drawPattern(random)
		after.Hosts, after.Locations = []string{"after.test"}, map[string]spec.Location{added: harmless[random.IntN(len(harmless))]}
		maps.Copy(after.Locations, before.Locations)
		for name, w := range map[string]spec.Web{"before": before, "after": after} {
			app := siteApp(name, w)
			app.Stopped = true // so a request that passes gets 503 at once
			p.put(app)
		}
		p.requests.rebuildRoutes()
		inside := "/" + strings.Trim(added, "=*/")
		for _, path := range []string{inside, inside + "/a.sql", inside + "/b", drawPath(random), drawPath(random)} {
			if !isRefused("before.test", path) {
				continue
			}
			guarded++
			if !isRefused("after.test", path) {
				t.Fatalf("%s opens %s in %+v", added, path, after)
			}
		}
	}
	if guarded < 200 || guarded > 650 {
		t.Errorf("%d of 750 requests were refused, which shows too little", guarded)
	}
}
