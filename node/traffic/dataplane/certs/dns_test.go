package certs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"meshnode/store/spec"
)

func shellHook(script string) *dnsHook {
	return &dnsHook{command: []string{"/bin/sh", "-c", script, "txt"}, node: "web-1", log: hclog.NewNullLogger()}
}

// The provider's "HTTP 503" must not stop the orders of all other hosts.
func TestHookFailureIsNoOutage(t *testing.T) {
	h := shellHook(`echo noise; echo "$*: HTTP 503" >&2; exit 4`)
	err := h.run(t.Context(), "add", "_acme-challenge.shop.test", "-v")
	const want = `on web-1: exit code 4: "add _acme-challenge.shop.test -v: HTTP 503"`
	if err == nil || isOutage(err) || !strings.HasSuffix(describeError(err), want) {
		t.Errorf("%v; outage: %v", err, isOutage(err))
	}
}

func TestRecordOfAFormerLeaderIsRemovedOnce(t *testing.T) {
	calls := filepath.Join(t.TempDir(), "calls")
	a := &caClient{storage: startNode(t).newOrderManager().storage, hook: shellHook(`echo "$*" >>` + calls)}
	if err := a.Store(t.Context(), recordsDir+"*.shop.test", []byte("_acme-challenge.shop.test v")); err != nil {
		t.Fatal(err)
	}
	a.removeStaleRecords(t.Context())
	a.removeStaleRecords(t.Context())
	if got, err := os.ReadFile(calls); string(got) != "remove _acme-challenge.shop.test v\n" {
		t.Errorf("calls: %q, %v", got, err)
	}
}

func TestWildcardIsOrderedOnlyWithAHook(t *testing.T) {
	const host = "*.shop.org"
	var app spec.App
	app.Release, app.Web.Hosts = 1, []string{host}
	for command, want := range map[string]uint64{"": 0, "/bin/txt": 1} {
		c := &spec.Cluster{Apps: spec.NewApps(map[string]spec.App{"shop": app}), Settings: map[string]string{spec.SettingDNSHook: command}}
		if got := managedHosts(c)[host]; got != want {
			t.Errorf("with the hook %q: %d", command, got)
		}
	}
}
