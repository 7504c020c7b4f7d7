package cluster

import (
	"cmp"
	"slices"

	"meshnode/mesh"
	"meshnode/store"
	"meshnode/store/spec"
)

// IsTemporary reports whether this server is a temporary one.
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

// PermanentServers returns the servers of the configuration that count. A temporary one does while it has a vote.
func (v *View) PermanentServers() []store.Server {
	return slices.DeleteFunc(slices.Clone(v.Store.Servers()), func(s store.Server) bool { return mesh.IsTemporary(s.ID) && !s.Voter })
}

// PermanentNames are the names of PermanentServers.
func (v *View) PermanentNames() (names []string) {
	for _, s := range v.PermanentServers() {
		names = append(names, ServerName(s.ID))
	}
	return names
}

// PermanentOthers are the other permanent members that are up.
func (v *View) PermanentOthers() []mesh.Member {
	return slices.DeleteFunc(v.Others(), mesh.Member.IsTemporary)
}

// IsVoter reports whether this server has a vote.
func (v *View) IsVoter() bool {
	return slices.ContainsFunc(v.Store.Servers(), func(s store.Server) bool { return s.ID == v.ID && s.Voter })
}

// MayRun reports whether an app may have workers on a member.
func MayRun(app spec.App, m mesh.Member) bool {
	return spec.Server{Name: m.Name, Zone: m.Zone, Tags: m.Tags, Temporary: m.IsTemporary()}.MayRun(app)
}

// CompareKeepers orders servers for duties that a few have for all: permanent ones first, then by name.
func CompareKeepers(a, b mesh.Member) int {
	switch {
	case a.IsTemporary() == b.IsTemporary():
		return cmp.Compare(a.Name, b.Name)
	case a.IsTemporary():
		return 1
	}
	return -1
}

// Keepers takes the first count servers that are up. It returns the others among them, and whether this one is.
func (v *View) Keepers(count int) (others []mesh.Member, self bool) {
	all := append(v.Others(), mesh.Member{Name: v.Node, ID: v.ID})
	slices.SortFunc(all, CompareKeepers)
	count = min(len(all), count)
	others = slices.DeleteFunc(all[:count], func(m mesh.Member) bool { return m.Name == v.Node })
	return others, len(others) < count
}
