package leader

import (
	"testing"
	"time"

	"meshnode/mesh"
	"meshnode/store/quorum"
	"meshnode/store/spec"
)

func TestWhoHasCaughtUp(t *testing.T) {
	record := func(applied uint64, link bool, age time.Duration) mesh.PeerLoad {
		return mesh.PeerLoad{Load: mesh.Load{AppliedIndex: applied}, Link: link, ReceivedAt: time.Now().Add(-age)}
	}
	for _, tt := range []struct {
		name             string
		status           mesh.Status
		load             mesh.PeerLoad
		caughtUp, behind bool
	}{
		{"never heard", mesh.Alive, mesh.PeerLoad{}, false, false},
		{"has nothing", mesh.Alive, record(0, true, 0), false, true},
		{"lacks much", mesh.Alive, record(900, true, 0), false, true},
		{"lacks what was changed just now", mesh.Alive, record(990, true, 0), true, false},
		{"has all, and an idle stream", mesh.Alive, record(1000, true, 9*time.Second), true, false},
		{"has all, and is silent", mesh.Alive, record(1000, false, time.Second), false, false},
		{"silent for longer", mesh.Suspect, record(1000, false, 2*time.Second), false, true},
		{"old news from a large cluster", mesh.Alive, record(3, false, time.Hour), false, false},
	} {
		var m quorum.Member
		if setLogProgress(&m, tt.status, tt.load, 1000); m.CaughtUp != tt.caughtUp || m.Behind != tt.behind {
			t.Errorf("%s: caught up %v, behind %v", tt.name, m.CaughtUp, m.Behind)
		}
	}
}

func TestGivenUpServersAreNotElected(t *testing.T) {
	members := map[string]mesh.Member{
		"h1": {Name: "h1", ID: "h1-1", Cluster: "c1", Status: mesh.Alive},
		"h3": {Name: "h3", ID: "h3-3", Cluster: "c1", Status: mesh.Alive},
		"h5": {Name: "h5", ID: "h5-5", Cluster: "c2", Status: mesh.Alive},
	}
	if got := eligibleMembers(members, nil, &spec.Cluster{ID: "c1"}); len(got) != 2 {
		t.Errorf("of this cluster: %+v", got)
	}
	if got := eligibleMembers(members, nil, &spec.Cluster{ID: "c1", Lost: []string{"h1-1"}}); len(got) != 1 || got[0].ID != "h3-3" {
		t.Errorf("after h1 was given up: %+v", got)
	}
}

// Voter selection depends on these fields: without the zone, all voters could end up in the same one.
func TestCandidatesHaveWhatGossipKnows(t *testing.T) {
	since := time.Unix(1000, 0)
	members := map[string]mesh.Member{"h1": {Name: "h1", ID: "h1-1", Addr: "10.0.0.1:7946", Zone: "a", Since: since, Status: mesh.Alive}}
	got := eligibleMembers(members, nil, &spec.Cluster{})[0]
	if got.ID != "h1-1" ||
		got.Name != "h1" ||
		got.Addr != "10.0.0.1:7946" ||
		got.Zone != "a" ||
		!got.Since.Equal(since) ||
		!got.Alive {
		t.Errorf("%+v", got)
	}
}

func TestIdleServerWithoutAStreamStaysBehind(t *testing.T) {
	loads := map[string]mesh.PeerLoad{"far": {Load: mesh.Load{AppliedIndex: 1}, ReceivedAt: time.Now().Add(-20 * time.Second)}}
	markGossipedFresh(loads)
	got := eligibleMembers(map[string]mesh.Member{"far": {Name: "far", Status: mesh.Alive}}, loads, &spec.Cluster{Index: 500})
	if !got[0].Behind || got[0].CaughtUp {
		t.Errorf("%+v", got[0])
	}
}
