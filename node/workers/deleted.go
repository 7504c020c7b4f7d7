package workers

import (
	"meshnode/store/spec"
)

// RunsDeletedApp reports whether a worker still belongs to a deleted app of the same name. A partitioned server may miss the deletion, and
// the two apps may have equal release numbers.
func (w *Workers) RunsDeletedApp(app spec.App) bool {
	for _, id := range w.plane.Supervisor.AppIDs(app.Name) {
		if id != 0 && id != app.Created {
			return true
		}
	}
	return false
}
