package join

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"meshnode/mesh"
	"meshnode/node/cluster/clustertest"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/feature"
	"meshnode/node/portable/config"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// newKeyedJoiner returns a single server with a data folder, a cluster key and admission handling. Call it inside a synctest bubble.
func newKeyedJoiner(t *testing.T) *Joiner {
	t.Helper()
	j := newSoloJoiner(t)
	j.dir = openTestFolder(t)
	j.Keys = newRing(t, j.dir, *testKey(t)).Keyring
	j.Admissions = j.newAdmissionDesk()
	return j
}

func TestRotationResealsAndRevokes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newKeyedJoiner(t)
		old := j.Keys.Text()
		app, err := j.Keys.SealSecrets(withSecrets(map[string]string{"S": "v"}), spec.App{})
		if err != nil {
			t.Fatal(err)
		}
		ann := spec.Operator{Role: spec.OperatorAdmin, Serial: "0a", Created: 1, Expires: 2}
		for _, c := range []fsm.Command{{Put: &fsm.Put{App: app, PrevModified: fsm.Any}},
			{Operator: &fsm.Operator{Name: "ann", Operator: &ann}}} {
			if _, err := j.Cluster.Propose(t.Context(), c); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := j.Admissions.createToken(t.Context(), api.Request{}, api.TokenRequest{Seconds: 60, Uses: 1}); err != nil {
			t.Fatal(err)
		}
		out, err := j.rotateKey(t.Context(), api.Request{}, api.RotateRequest{})
		key, settled := j.Keys.Settled()
		if err != nil ||
			!settled ||
			key.String() == old ||
			out.Key != printOf(key) ||
			!slices.Equal(out.Nodes, []string{"h2"}) {
			t.Fatalf("got %+v, %v, settled %v; want a new key", out, err, settled)
		}
		c := j.Cluster.State()
		if got, err := j.Keys.Secrets(c.Apps.Get("web")); err != nil || !slices.Equal(got, []string{"S=v"}) {
			t.Errorf("the new key opens %v, %v; want S=v", got, err)
		}
		if len(c.Tokens)+len(c.Operators) > 0 || !slices.Equal(out.Operators, []string{"ann"}) {
			t.Errorf("left are %v and %v, revoked %v", c.Tokens, c.Operators, out.Operators)
		}
		if _, err := j.rotateKey(t.Context(), api.Request{}, api.RotateRequest{}); err != nil {
			t.Errorf("a second rotation: %v", err)
		}
	})
}

func TestRotationNeedsAllServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newKeyedJoiner(t)
		j.Cluster.SetMembers(nil)
		j.ID = "h9-9" // the store's only server becomes a peer that is down
		if _, err := j.rotateKey(t.Context(), api.Request{}, api.RotateRequest{}); api.CodeOf(err) != api.CodeConflict {
			t.Errorf("with a server down: got %v, want a conflict", err)
		}
		out, err := j.rotateKey(t.Context(), api.Request{}, api.RotateRequest{Force: true})
		if err != nil || !slices.Equal(out.Left, []string{"h2-2"}) {
			t.Errorf("with force: got %+v, %v; want h2-2 left out", out, err)
		}
		j.Cluster.SetMembers(map[string]mesh.Member{"h3": {Name: "h3", Status: mesh.Alive}})
		if _, err := (&keyRotation{joiner: j}).run(t.Context()); err == nil || !strings.Contains(err.Error(), "h3 appeared") {
			t.Errorf("with a newcomer: got %v", err)
		}
	})
}

func TestTokensAreListedByTheirEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newKeyedJoiner(t).Admissions
		for uses, seconds := range []int64{600, 60} {
			if _, err := d.createToken(t.Context(), api.Request{}, api.TokenRequest{Seconds: seconds, Uses: uses + 1}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		got, err := d.tokens(t.Context(), api.Request{}, api.None{})
		if err != nil ||
			len(got) != 2 ||
			!got[0].Expired ||
			got[0].Uses != 2 ||
			got[1].Expired {
			t.Fatalf("got %+v, %v; want the expired one first", got, err)
		}
		if err := d.revoke(t.Context(), ""); api.CodeOf(err) != api.CodeNotFound {
			t.Errorf("without an ID: got %v, want not found", err)
		}
		if err := d.revoke(t.Context(), strings.ToUpper(got[1].ID)); err != nil || len(d.cluster.State().Tokens) != 1 {
			t.Errorf("got %v and %d tokens, want 1", err, len(d.cluster.State().Tokens))
		}
	})
}

func TestGreetingsThatAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newSoloJoiner(t)
		j.Cluster.SetMembers(map[string]mesh.Member{"h1": {Name: "h1", ID: "h1-1", Addr: "a", Status: mesh.Alive},
			"t":    {Name: "t", ID: "t-tmp00000001", Addr: "a", Status: mesh.Alive},
			"dead": {Name: "dead", ID: "dead-1", Addr: "a", Status: mesh.Failed}})
		const level = feature.Oldest
		for from, want := range map[api.Hello]string{
			{Node: "h1", ID: "h1-2", Addr: "b", Level: level}:                    api.CodeConflict,
			{Node: "h1", ID: "h1-2", Addr: "a", Level: level}:                    "",
			{Node: "dead", ID: "dead-2", Addr: "b", Level: level}:                "",
			{Node: "h2", ID: "h2-3", Addr: "b", Level: level}:                    api.CodeConflict,
			{Node: "h2", ID: "h2-2", Addr: "b", Level: level}:                    api.CodeExpelled,
			{Node: "t", ID: "t-tmp00000002", Addr: "b", Level: level}:            api.CodeUnavailable,
			{Node: "u", ID: "u-tmp00000002", Addr: "b", Level: level}:            "",
			{Node: "older", ID: "older-1", Addr: "b", Level: level - 1}:          api.CodeOutdated,
			{Node: "newer", ID: "newer-1", Addr: "b", Level: level, Protocol: 1}: api.CodeInvalid,
		} {
			from.Protocol += protocol
			if _, err := j.handleHello(t.Context(), api.Request{}, from); api.CodeOf(err) != want {
				t.Errorf("%+v: got %v, want code %q", from, err, want)
			}
		}
	})
}

func TestKindOfAServerIsFixed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := openTestFolder(t)
		if err := CheckTemporary(config.Settings{DataDir: dir.Dir, Temporary: true}); err == nil {
			t.Error("a temporary server may found a cluster")
		}
		st, err := clustertest.Open(t.Context(), dir.Path("raft"), "h1-1")
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		for id, temporary := range map[string]bool{"h1-1": false, "h1-tmp00000001": true} {
			if err := os.WriteFile(dir.Path(IdentityFile), []byte(`{"id": "`+id+`"}`), 0o600); err != nil {
				t.Fatal(err)
			}
			for _, flag := range []bool{false, true} {
				if err := CheckTemporary(config.Settings{DataDir: dir.Dir, Temporary: flag}); (err == nil) != (flag == temporary) {
					t.Errorf("%s with -temporary=%v: got %v", id, flag, err)
				}
			}
		}
	})
}

func TestNewAddressIsTakenBackWithoutASuccessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := &Joiner{dir: openTestFolder(t), Self: Self{Addr: "192.0.2.1:1"}}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for _, tt := range []struct {
			restart func() error
			want    string
		}{{func() error { return errors.New("refused") }, j.Addr}, {func() error { return nil }, j.Addr},
			{func() error { cancel(); return nil }, "192.0.2.2:1"}} {
			j.opts.Restart = tt.restart
			err := j.changeAddress(ctx, netip.MustParseAddrPort("192.0.2.2:1"))
			stored, _ := os.ReadFile(j.dir.Path(addressFile))
			if (err != nil) != (tt.want == j.Addr) || !strings.Contains(string(stored), tt.want) {
				t.Errorf("got %q, %v; want %s", stored, err, tt.want)
			}
		}
	})
}

func TestOnlyUnadvertisedAddressesAreSightings(t *testing.T) {
	for remote, want := range map[string]bool{"192.0.2.1": false, "127.0.0.1": false, "192.0.2.2": true} {
		j, ip := new(Joiner), netip.MustParseAddr(remote)
		if !j.recordHello(api.Hello{Node: "h1", Addr: "192.0.2.1:1"}, endpoints{remote: ip}, true) || (j.ObservedAddr("h1") == ip) != want {
			t.Errorf("from %s: got sighting %v", remote, j.ObservedAddr("h1"))
		}
	}
}
