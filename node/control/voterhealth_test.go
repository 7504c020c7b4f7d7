package control

import (
	"strings"
	"testing"

	"meshnode/mesh"
	"meshnode/store"
)

// Status warns when losing one more server would cost the quorum. In the table, "*" marks a voter and "!" a server that is down.
func TestLossThatWouldEndChanges(t *testing.T) {
	for _, tt := range []struct{ servers, what, remedy string }{
		{"h1*", "", ""},
		{"h1* h2", "if h1 is lost,", "add a third server"},
		{"h1* h2!", "if h1 is lost,", "add a third server"},
		{"h1* h2 h3", "if h1 is lost,", "wait a moment"},
		{"h1* h2 h3!", "if h1 is lost,", "start h3 again"},
		{"h1* h2* h3", "if one more of h1, h2 is lost,", "wait a moment"},
		{"h1* h2* h3*", "", ""},
		{"h1* h2*! h3*", "if one more of h1, h3 is lost,", "start h2 again"},
		{"h1* h2*! h3*!", "", ""}, // the quorum is already lost, which has its own warning
		{"h1* h2* h3* h4!", "", ""},
		{"h1* h2* h3* h4* h5*!", "", ""},
		{"h1* h2* h3* h4*! h5*!", "if one more of h1, h2, h3 is lost,", "start h4, h5 again"},
	} {
		var servers []store.Server
		members := make(map[string]mesh.Member)
		for _, f := range strings.Fields(tt.servers) {
			name := strings.Trim(f, "*!")
			servers = append(servers, store.Server{ID: name + "-1", Voter: strings.Contains(f, "*")})
			members[name] = mesh.Member{Name: name, ID: name + "-1", Status: mesh.Alive}
			if strings.Contains(f, "!") {
				members[name] = mesh.Member{Name: name, ID: name + "-1", Status: mesh.Failed}
			}
		}
		got := newVoterHealth(servers, members).quorumWarnings()
		switch {
		case tt.what == "" && len(got) == 0:
		case tt.what == "" ||
			len(got) != 1 ||
			!strings.HasPrefix(got[0].What, tt.what) ||
			!strings.HasPrefix(got[0].Remedy, tt.remedy):
			t.Errorf("%s: %+v, want %q, %q", tt.servers, got, tt.what, tt.remedy)
		}
	}
}
