package certs

import (
	"maps"
	"path"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddyserver/certmagic"
)

func TestPrune(t *testing.T) { synctest.Test(t, testPrune) }

func testPrune(t *testing.T) {
	a, root := startNode(t), newRoot(t)
	o := &orderManager{term: a, storage: &storage{vault: &a.vault}}
	for _, host := range []string{"wanted.example.com", "gone.example.com"} {
		cert, key := root.issue(nil, host)
		for name, text := range map[string]string{certmagic.StorageKeys.SitePrivateKey("ca", host): key, certmagic.StorageKeys.SiteCert("ca", host): cert, "failures/" + host: "no"} {
			if err := o.storage.Store(t.Context(), name, []byte(text)); err != nil {
				t.Fatal(err)
			}
		}
	}
	importCert(t, a, root, "imported.example.com")
	wanted := map[string]uint64{"wanted.example.com": 1}
	kept := func(after time.Duration) []string {
		t.Helper()
		o.loadCerts(a.vault.cluster.State())
		o.pruneSecrets(t.Context(), wanted, time.Now().Add(after))
		var out []string
		for name := range a.vault.cluster.State().Secrets {
			out = append(out, path.Base(name))
		}
		return slices.Sorted(slices.Values(out))
	}
	both := slices.Sorted(maps.Keys(map[string]bool{"gone.example.com.crt": true, "gone.example.com.key": true, "imported.example.com": true,
		"wanted.example.com": true, "wanted.example.com.crt": true, "wanted.example.com.key": true}))
	if got := kept(0); !slices.Equal(got, both) {
		t.Errorf("before it has expired: %v", got)
	}
	if got := kept(48 * time.Hour); !slices.Equal(got, both[2:]) {
		t.Errorf("afterwards: %v", got)
	}
}
