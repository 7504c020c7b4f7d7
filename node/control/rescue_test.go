package control

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"

	"meshnode/mesh/peerport"
	"meshnode/node/cluster"
	"meshnode/node/cluster/clustertest"
	"meshnode/node/cluster/join"
	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// newSoloView returns the view of a single server with only a store. Call it inside a synctest bubble.
func newSoloView(t *testing.T) *cluster.View {
	t.Helper()
	st, err := clustertest.Open(t.Context(), t.TempDir(), "h2-2")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := st.Close(); err != nil {
			t.Error(err)
		}
	})
	return &cluster.View{Node: "h2", ID: "h2-2", Store: st}
}

func TestSnapshotOfANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &recoveryController{cluster: newSoloView(t), log: hclog.NewNullLogger()}
		before := c.cluster.State()
		s, err := c.handleSnapshot(t.Context(), api.Request{}, api.None{})
		if err != nil ||
			!s.Current ||
			s.Cluster != clustertest.ClusterID ||
			s.Index <= before.Index {
			t.Fatalf("%+v, %v", s, err)
		}
		read, err := fsm.ReadSnapshot(s.State)
		if err != nil ||
			read.ID != clustertest.ClusterID ||
			read.Index != s.Index ||
			read.Hash() != before.Hash() {
			t.Errorf("%+v, %v", read, err)
		}
	})
}

// The warning about a secret that cannot be decrypted names the app and variable, but omits the ciphertext.
func TestSecretThatCannotBeOpened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &localController{cluster: newSoloView(t)}
		keys := func() *join.Keyring {
			k, err := peerport.NewKey()
			if err != nil {
				t.Fatal(err)
			}
			return join.NewKeyring(k)
		}
		c.keys = keys()
		put := func(by *join.Keyring) string {
			t.Helper()
			app := spec.App{Name: "web", Command: []string{"x"}, Dir: "/", Process: spec.Process{SecretEnv: map[string]string{"TOKEN": "s3cret"}}}.WithDefaults()
			app, err := by.SealSecrets(app, spec.App{})
			if err == nil {
				_, err = c.cluster.Store.Apply(t.Context(), fsm.Command{Put: &fsm.Put{App: app, PrevModified: fsm.Any}})
			}
			if err != nil {
				t.Fatal(err)
			}
			return app.Process.SecretEnv["TOKEN"]
		}
		sealed := put(keys())
		all := c.unreadableSecretWarnings(api.Scope{})
		if len(all) != 1 ||
			all[0].App != "web" ||
			!strings.Contains(all[0].What, "no worker can be started on h2") ||
			!strings.Contains(all[0].What, "TOKEN") ||
			all[0].Remedy == "" ||
			strings.Contains(all[0].What, sealed) {
			t.Errorf("%+v", all)
		}
		put(c.keys)
		if all := c.unreadableSecretWarnings(api.Scope{}); len(all) != 0 {
			t.Errorf("after the value was given again: %+v", all)
		}
	})
}
