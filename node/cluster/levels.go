package cluster

import (
	"maps"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/node/portable/api/feature"
)

// Level returns the level that all servers, up or down, are known to have.
func (v *View) Level() feature.Level {
	if v.hasForgottenServer() {
		return feature.Oldest
	}
	level := feature.Current
	for _, peerLevel := range v.listPeerLevels() {
		level = min(level, peerLevel)
	}
	return level
}

// Supports reports whether all servers, up or down, are known to have a feature. To refuse a user's request, call Require.
func (v *View) Supports(f feature.Feature) bool { return v.Level().Supports(f) }

// Require fails if a server is known to lack a feature. action completes "which cannot". A server that gossip has forgotten passes, so
// that an outage does not block the operator.
func (v *View) Require(f feature.Feature, action string) error {
	levels := v.listPeerLevels()
	for _, node := range slices.Sorted(maps.Keys(levels)) {
		if !levels[node].Supports(f) {
			return api.Errorf(api.CodeOutdated, "first run: meshnode server upgrade",
				"the server %s runs an older version of meshnode, which cannot %s", node, action)
		}
	}
	return nil
}

// RequireFormat is Require for a format of the log, because a server halts at an entry that it cannot read.
func (v *View) RequireFormat(format int) error {
	if feature.Oldest.Supports(feature.Feature(format)) {
		return nil
	}
	return v.Require(feature.Feature(format), "store a setting of this command")
}

// listPeerLevels returns the gossiped level of each peer that is up or expected back.
func (v *View) listPeerLevels() map[string]feature.Level {
	levels := make(map[string]feature.Level)
	for name, m := range v.Members() {
		isExpected := !m.IsGone() || (!m.IsTemporary() && v.Store.IsServer(m.ID))
		if name != v.Node && isExpected {
			levels[name] = feature.Level(m.Level)
		}
	}
	return levels
}

// hasForgottenServer reports whether only Raft remembers some server, whose level is therefore unknown.
func (v *View) hasForgottenServer() bool {
	for _, s := range v.PermanentServers() {
		_, isMember := v.MemberByID(s.ID)
		_, isReplaced := v.Members()[ServerName(s.ID)]
		if s.ID != v.ID && !isMember && !isReplaced {
			return true
		}
	}
	return false
}
