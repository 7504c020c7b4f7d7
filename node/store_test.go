package node

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"meshnode/mesh"
	"meshnode/mesh/peerport"
	"meshnode/node/cluster"
	"meshnode/node/cluster/clustertest"
	"meshnode/node/cluster/join"
	"meshnode/store"
	"meshnode/store/fsm"
)

// Errors from opening the store tell the operator which commands to run.
func TestOpenErrors(t *testing.T) {
	folder := &join.Folder{Dir: "/d"}
	damaged := explainStoreError(folder, fmt.Errorf("open store: /d/raft/snapshots/2-9-1: CRC mismatch: %w", store.ErrSnapshotLost)).Error()
	for _, want := range []string{"/d/raft/snapshots/2-9-1: CRC mismatch", "mv /d/raft /d/raft.damaged && rm /d/identity.json", "meshnode snapshot restore /d/raft.damaged/configuration.bin"} {
		if !strings.Contains(damaged, want) {
			t.Errorf("%q is not in: %s", want, damaged)
		}
	}
	if full := explainStoreError(folder, fmt.Errorf("write to raft log: %w", syscall.ENOSPC)).Error(); !strings.Contains(full,
		"free some space on the disk of /d/raft") {
		t.Error(full)
	}
	if other := errors.New("other"); !errors.Is(explainStoreError(folder, other), other) {
		t.Error("an error without a remedy was changed")
	}
}

// Members may use Raft, except servers that have left or were declared lost.
func TestWhoMaySpeakRaft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st, err := clustertest.Open(t.Context(), t.TempDir(), "h2-2")
		if err != nil {
			t.Fatal(err)
		}
		defer st.Close()
		n := &Node{cluster: &cluster.View{Node: "h2", ID: "h2-2", Store: st}}
		n.cluster.SetMembers(map[string]mesh.Member{"h4": {Name: "h4", ID: "h4-4", Addr: "h4:7946", Status: mesh.Left}})
		if n.isRaftPeerAllowed("h4-4") {
			t.Error("a server that has left may speak raft")
		}
		n.cluster.SetMembers(map[string]mesh.Member{
			"h1": {Name: "h1", ID: "h1-1", Addr: "h1:7946", Cluster: clustertest.ClusterID, Status: mesh.Alive},
			"h3": {Name: "h3", ID: "h3-3", Addr: "h3:7946", Cluster: clustertest.ClusterID, Status: mesh.Alive},
		})
		if !n.isRaftPeerAllowed("h1-1") || !n.isRaftPeerAllowed("h3-3") {
			t.Fatal("members count for nothing")
		}
		if _, err := st.Apply(t.Context(), fsm.Command{Lose: &fsm.Lose{Servers: []string{"h1-1"}}}); err != nil {
			t.Fatal(err)
		}
		if n.isRaftPeerAllowed("h1-1") || !n.isRaftPeerAllowed("h3-3") {
			t.Error("the server that was given up may still speak raft, or another may not")
		}
	})
}

// Raft streams are accepted or refused by the identity in the peer's certificate.
func TestRaftStreamsAreTheCertificates(t *testing.T) {
	key, err := peerport.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	open := func(name string) *peerport.Mux {
		self := peerport.Identity{ID: name + "-1", Name: name, Role: peerport.RoleServer}
		m, err := peerport.Open(peerport.Options{Bind: "127.0.0.1:0", Key: &key, Self: self})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { m.Close() })
		return m
	}
	seed := open("seed")
	g := &guardedListener{Listener: seed.Listen(peerport.Raft), ready: make(chan struct{}), allow: func(peer peerport.Identity) bool {
		return peer.ID == "peer-1"
	}}
	defer g.Close()
	g.markReady()
	for _, from := range []*peerport.Mux{open("stranger"), open("peer")} {
		c, err := from.Dial(t.Context(), peerport.Raft, seed.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
	}
	c, err := g.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if peer, _ := peerport.PeerOf(c); peer.ID != "peer-1" {
		t.Errorf("the stream of %s was let in", peer.ID)
	}
}
