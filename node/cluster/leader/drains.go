package leader

import (
	"context"
	"strings"
	"time"

	"meshnode/mesh"
	"meshnode/store"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// clearStaleDrains is the leader task that removes the drain setting of a temporary (short-lived) server once the server is gone or its
// name is reused. The setting keeps workers off the server; its key has the server's name, and its value is the server's ID.
func (l *Leader) clearStaleDrains(ctx context.Context, s *store.Store) {
	for changes := s.Watch(ctx); ctx.Err() == nil; {
		var poll <-chan time.Time
		for key, id := range s.State().Settings {
			name, isDrain := strings.CutPrefix(key, spec.DrainPrefix)
			if !isDrain || !mesh.IsTemporary(id) {
				continue
			}
			poll = time.After(placementInterval)
			members := l.cluster.Members()
			if m, known := members[name]; members == nil ||
				m.ID == id ||
				(!known && s.IsServer(id)) {
				continue
			}
			if _, err := s.Apply(ctx, fsm.Command{Set: &fsm.Set{Values: map[string]string{key: ""}}}); err != nil && ctx.Err() == nil {
				l.log.Warn("cannot end the drain of a server that is gone, trying again", "node", name, "err", err)
			}
		}
		select {
		case <-changes:
		case <-poll:
		}
	}
}
