package join

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/cluster/clustertest"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/feature"
	"meshnode/node/portable/config"
	"meshnode/store/fsm"
)

// newSoloJoiner returns a single server with only a store. Call it inside a synctest bubble.
func newSoloJoiner(t *testing.T) *Joiner {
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
	return &Joiner{Self: Self{Identity: Identity{ID: "h2-2"}}, Cluster: &cluster.View{Node: "h2", ID: "h2-2", Store: st}, log: hclog.NewNullLogger()}
}

func TestGivenUpServersAreTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newSoloJoiner(t)
		if _, err := j.Cluster.Store.Apply(t.Context(), fsm.Command{Lose: &fsm.Lose{Servers: []string{"h1-1"}}}); err != nil {
			t.Fatal(err)
		}
		_, err := j.handleHello(t.Context(), api.Request{},
			api.Hello{Node: "h1", ID: "h1-1", Addr: "h1:7946", Cluster: clustertest.ClusterID, Protocol: protocol, Level: feature.Current})
		if api.CodeOf(err) != api.CodeGivenUp ||
			err.Error() != "this server (h1-1) was removed from the cluster; stop it, empty its data folder and start it again" {
			t.Errorf("hello of a server that was given up: %v", err)
		}
		if h, err := j.handleHello(t.Context(), api.Request{},
			api.Hello{Node: "h1", ID: "h1-new", Addr: "h1:7946", Protocol: protocol, Level: feature.Current}); err != nil || h.Fresh {
			t.Errorf("hello of the new server in its place: %+v, %v", h, err)
		}
	})
}

// The response to a hello says whether the sender is missing from the live members: new, failed, or at another address.
func TestGreetedIsTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newSoloJoiner(t)
		j.Cluster.SetMembers(map[string]mesh.Member{
			"h1": {Name: "h1", ID: "h1-1", Addr: "h1:7946", Cluster: clustertest.ClusterID, Status: mesh.Suspect},
			"h3": {Name: "h3", ID: "h3-3", Addr: "h3:7946", Cluster: clustertest.ClusterID, Status: mesh.Failed},
		})
		for from, unseen := range map[api.Hello]bool{
			{Node: "h1", ID: "h1-1", Addr: "h1:7946", Cluster: clustertest.ClusterID}:  false,
			{Node: "h3", ID: "h3-3", Addr: "h3:7946", Cluster: clustertest.ClusterID}:  true,
			{Node: "h3", ID: "h3-3", Addr: "new:7946", Cluster: clustertest.ClusterID}: true,
			{Node: "h4", ID: "h4-4", Addr: "h4:7946"}:                                  true,
		} {
			from.Protocol, from.Level = protocol, feature.Current
			h, err := j.handleHello(t.Context(), api.Request{}, from)
			if err != nil || h.Unseen != unseen {
				t.Errorf("%+v: %+v, %v", from, h, err)
			}
		}
	})
}

// A server that was given up by "meshnode recover" stops, and refuses to restart with its old data.
func TestBeGivenUp(t *testing.T) {
	dir := openTestFolder(t)
	if err := os.Mkdir(dir.Path("raft"), 0o700); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	o := Options{Settings: config.Settings{Node: "h1"}, Folder: dir, Logger: hclog.NewNullLogger(), Shutdown: func(why error) {
		ended <- why
	}}
	(&Joiner{opts: o, dir: dir, log: o.Logger}).stopAsGivenUp()
	_, again := Open(t.Context(), o, nil)
	for what, err := range map[string]error{"at once": <-ended, "when it starts again": again} {
		if err == nil || !strings.Contains(err.Error(), "this server was given up with force-leave, server remove or recover") ||
			!strings.Contains(err.Error(), "rm -r "+dir.Path("raft")+" "+dir.Path("identity.json")) {
			t.Errorf("%s: %v", what, err)
		}
	}
}
