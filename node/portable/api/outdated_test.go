package api

import "testing"

// The fake's level is 0, which is what a node reports while it does not know that of some server.
func TestClusterIsTooOldOnlyIfAllServersAreUp(t *testing.T) {
	alive, failed := MemberStatus{Node: "a", Status: "alive"}, MemberStatus{Node: "b", Status: "failed"}
	one, two := map[string]string{"a": "a:7946"}, map[string]string{"a": "a:7946", "b": "b:7946"}
	for name, c := range map[string]struct {
		members   []MemberStatus
		servers   map[string]string
		isRefused bool
	}{
		"all are up":              {[]MemberStatus{alive}, one, true},
		"one has failed":          {[]MemberStatus{alive, failed}, two, false},
		"gossip has forgotten it": {[]MemberStatus{alive}, two, false},
	} {
		f := newFake()
		f.status.Members, f.identity.Servers = c.members, c.servers
		_, client, _ := serve(t, f, true)
		err := client.CheckClusterVersion(t.Context())
		if (err != nil) != c.isRefused || (c.isRefused && CodeOf(err) != CodeOutdated) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
