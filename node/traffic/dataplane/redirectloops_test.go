package dataplane

import (
	"maps"
	"net/netip"
	"testing"
	"time"

	"meshnode/store/spec"
)

func TestRedirectLoopIsReportedWhileItLasts(t *testing.T) {
	var loops redirectLoops
	now, proxy := time.Now(), netip.MustParseAddr("192.0.2.1")
	expect := func(when string, app spec.App, at time.Time, want int) {
		t.Helper()
		if got := loops.listWarnings(maps.All(map[string]spec.App{"shop": app}), "web-1", at); len(got) != want {
			t.Errorf("%s: %v", when, got)
		}
	}
	loops.record("shop", proxy, now)
	expect("after one request", spec.App{}, now, 0)
	for range minLoopRedirects {
		loops.record("shop", proxy, now)
	}
	expect("after a visit", spec.App{}, now, 1)
	var trusting spec.App
	trusting.Clients.TrustedProxies = []string{"192.0.2.0/24"}
	expect("once the proxy is trusted", trusting, now, 0)
	expect("much later", spec.App{}, now.Add(2*loopMemory), 0)
}
