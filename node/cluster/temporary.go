package cluster

import (
	"cmp"
	"slices"

	"meshnode/mesh"
	"meshnode/store"
	"meshnode/store/spec"
)

// IsTemporary reports whether this server joined with -temporary. Such a server normally has no vote and may vanish at any time.
func (v *View) IsTemporary() bool { return mesh.IsTemporary(v.ID) }

// HasTemporary reports whether a temporary server is a member, or was a moment ago.
func (v *View) HasTemporary() bool {
	for _, m := range v.Members() {
		if m.IsTemporary() {
			return true
		}
	}
	return false
}

// PermanentServers returns the Raft servers, except temporary servers without a vote.
func (v *View) PermanentServers() []store.Server {
	return slices.DeleteFunc(slices.Clone(v.Store.Servers()), func(s store.Server) bool { return mesh.IsTemporary(s.ID) && !s.Voter })
}

// PermanentNames returns the names of PermanentServers.
func (v *View) PermanentNames() (names []string) {
	for _, s := range v.PermanentServers() {
		names = append(names, ServerName(s.ID))
	}
	return names
}

// PermanentPeers returns the other permanent members that are up.
func (v *View) PermanentPeers() []mesh.Member {
	return slices.DeleteFunc(v.LivePeers(), mesh.Member.IsTemporary)
}

// IsVoter reports whether this server has a vote.
func (v *View) IsVoter() bool {
	return slices.ContainsFunc(v.Store.Servers(), func(s store.Server) bool { return s.ID == v.ID && s.Voter })
}

// CanRun reports whether an app may have workers on a member.
func CanRun(app spec.App, m mesh.Member) bool {
	return spec.Server{Name: m.Name, Zone: m.Zone, Tags: m.Tags, Temporary: m.IsTemporary()}.MayRun(app)
}

// CompareDutyOrder ranks servers for cluster-wide duties such as storing events: permanent servers first, then by name.
func CompareDutyOrder(a, b mesh.Member) int {
	switch {
	case a.IsTemporary() == b.IsTemporary():
		return cmp.Compare(a.Name, b.Name)
	case a.IsTemporary():
		return 1
	}
	return -1
}

// PickDutyServers picks the first count live servers by CompareDutyOrder. It returns the chosen peers and whether this server is chosen.
func (v *View) PickDutyServers(count int) (peers []mesh.Member, self bool) {
	all := append(v.LivePeers(), mesh.Member{Name: v.Node, ID: v.ID})
	slices.SortFunc(all, CompareDutyOrder)
	count = min(len(all), count)
	peers = slices.DeleteFunc(all[:count], func(m mesh.Member) bool { return m.Name == v.Node })
	return peers, len(peers) < count
}
