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

// keepDrains is the leader's task: the drain of a temporary server ends when that is forgotten, or another server has its name.
func (l *Leader) keepDrains(ctx context.Context, s *store.Store) {
	for changes := s.Watch(ctx); ctx.Err() == nil; {
		var again <-chan time.Time
		for key, id := range s.State().Settings {
			name, isDrain := strings.CutPrefix(key, spec.DrainPrefix)
			if !isDrain || !mesh.IsTemporary(id) {
				continue
			}
			again = time.After(placeEvery)
			members := l.cluster.Members()
			if m, known := members[name]; members == nil || m.ID == id || !known && s.IsServer(id) {
				continue
			}
			if _, err := s.Apply(ctx, fsm.Command{Set: &fsm.Set{Values: map[string]string{key: ""}}}); err != nil && ctx.Err() == nil {
				l.log.Warn("cannot end the drain of a server that is gone, trying again", "node", name, "err", err)
			}
		}
		select {
		case <-changes:
		case <-again:
		}
	}
}
