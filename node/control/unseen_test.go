package control

import (
	"testing"
	"time"

	"meshnode/mesh"
	"meshnode/node/portable/api"
)

func TestServerThatGossipHasNotMet(t *testing.T) {
	withServer(t, func(t *testing.T, f fixture) {
		forget := func(id string) error {
			return errorOf(f.view.handleRemoveServer(t.Context(), api.Request{}, api.ForgetRequest{ID: id}))
		}
		wantError(t, forget("h2-2"), api.CodeConflict, "h2 is up")
		f.cluster.SetMembers(map[string]mesh.Member{"h1": member("h1", mesh.Alive)})
		wantError(t, forget("h3-2"), api.CodeConflict, "without h3, too few voters are up")

		f.cluster.ID = "h1-2" // the configuration's only server becomes a peer
		wantError(t, forget("h2-2"), api.CodeNotLeader, "does not lead")
		advanceClock(time.Until(f.view.started.Add(discoveryGracePeriod - time.Millisecond)))
		equal(t, "just after the start", summaries(f.view.unseenServerWarnings(true)), nil)
		advanceClock(time.Millisecond)
		equal(t, "later", summaries(f.view.unseenServerWarnings(true)), []string{api.FindingServer + ": h2 (h2-2:7946) has failed"})
		f.setOthers()
		equal(t, "once gossip knows it", summaries(f.view.unseenServerWarnings(true)), nil)
	})
}
