package control

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"meshnode/node/portable/api"
	"meshnode/store"
)

func TestNobodyLeadsWithoutQuorum(t *testing.T) {
	st := store.Status{LeaderID: "a", Servers: []store.Server{{ID: "a", Voter: true}, {ID: "b", Voter: true}, {ID: "c"}}}
	for quorum, want := range map[bool]struct{ leader, role string }{true: {"a", "leader"}, false: {"", "voter"}} {
		st.Quorum = quorum
		roles, leader := rolesOf(st)
		if d := cmp.Diff(map[string]string{"a": want.role, "b": "voter", "c": "non-voter"}, roles); d != "" || leader != want.leader {
			t.Errorf("quorum %v: leader %q, want %q; roles (-want +got):\n%s", quorum, leader, want.leader, d)
		}
	}
}

func TestWhatIsWrongWithAServer(t *testing.T) {
	for _, c := range []struct {
		status          string
		answers, quorum bool
		what, remedy    string
	}{
		{"alive", true, true, "", ""},
		{"alive", false, true, "web-2 does not answer: its workers and warnings are missing here", "try again"},
		{"left", false, true, "", ""},
		{"failed", false, true, "web-2 (10.0.0.2:7946) has failed", "meshnode force-leave web-2"},
		{"failed", false, false, "web-2 (10.0.0.2:7946) has failed", "its configuration are kept"},
	} {
		w, ok := memberWarning(api.MemberStatus{Node: "web-2", Addr: "10.0.0.2:7946", Status: c.status}, c.answers, c.quorum, false)
		if ok != (c.what != "") ||
			w.What != c.what ||
			!strings.Contains(w.Remedy, c.remedy) ||
			(!c.quorum && strings.Contains(w.Remedy, "force-leave")) {
			t.Errorf("%+v: %+v", c, w)
		}
	}
}
