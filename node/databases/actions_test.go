package databases

import (
	"slices"
	"strings"
	"testing"

	"meshnode/node/portable/api"
)

// The names are spelled out, because clients and servers of other versions send them.
func TestActionsKeepTheirNames(t *testing.T) {
	const ofBoth = "create restore move delete add-extension admit-reader dump try "
	ofOperators := strings.Fields(ofBoth + "choose-server prepare url use backup backup-project find-moment " +
		"set-bucket fetch-snapshot list-sets get-replicas replicate get-redis-replicas replicate-redis")
	ofPeers := strings.Fields(ofBoth + "create-for-preview load retire inspect check-room dump-moment store copy prove read prune " +
		"list-files sync-archive adopt adopt-redis")
	m := newFakeCluster(t, "a").findLeader()
	for _, name := range slices.Concat(ofOperators, ofPeers, []string{"", "unknown"}) {
		if isKnown := m.findAction(api.DatabaseAction(name)) != nil; isKnown != slices.Contains(ofOperators, name) {
			t.Errorf("an operator may ask for %q: %t", name, isKnown)
		}
		if isKnown := m.findPeerAction(peerAction(name)) != nil; isKnown != slices.Contains(ofPeers, name) {
			t.Errorf("a server may ask for %q: %t", name, isKnown)
		}
	}
}
