package workers

import (
	"encoding/json"

	"meshnode/node/supervisor/keeper"
	"meshnode/store/spec"
)

// recordsExitsKey is a flag stored in the keeper (the parent process, which outlives the node) by versions that record program exits.
const recordsExitsKey = "notes-ends"

// startupState is an immutable snapshot taken when this node process started.
type startupState struct {
	appIDs    map[string]uint64    // App.Created by app name, for adopted workers that lack this ID
	completed map[string]releaseID // programs that finished under a meshnode version that did not record exits
}

// RecordStartupState inspects the workers adopted from the previous node process. Call it before starting any worker.
func (w *Workers) RecordStartupState(k *keeper.Client) {
	recordsExits, err := k.Holds(recordsExitsKey)
	if err == nil && !recordsExits {
		err = k.Hold(recordsExitsKey, json.RawMessage("true"))
	}
	if err != nil {
		w.log.Warn("the keeper does not answer", "err", err)
	}
	w.startup = startupState{appIDs: make(map[string]uint64), completed: make(map[string]releaseID)}
	for name, app := range w.cluster.State().Apps.All() {
		w.startup.appIDs[name] = app.Created
		// Older versions left no trace of a finished run-once program, so infer it: assigned here, files ready, but no worker.
		if recordsExits || !w.plane.HasInherited() || !app.LooksLikeStep() || app.Rollout.Open() || w.AssignedCount(app) == 0 {
			continue
		}
		if files := w.Files.State(app); (files == nil || files.Ready) && len(w.plane.Supervisor.StatusOf(name)) == 0 {
			w.startup.completed[name] = releaseID{app.Created, app.Release}
		}
	}
}

func (s startupState) completedEarlier(app spec.App) bool {
	id, ended := s.completed[app.Name]
	return ended && id == releaseID{app.Created, app.Release}
}

// RunsDeletedApp reports whether a worker still belongs to a deleted app of the same name. A partitioned server may miss the deletion, and
// the two apps may have equal release numbers.
func (w *Workers) RunsDeletedApp(app spec.App) bool {
	for _, id := range w.plane.Supervisor.AppIDs(app.Name) {
		if id == 0 {
			id = w.startup.appIDs[app.Name]
		}
		if id != 0 && id != app.Created {
			return true
		}
	}
	return false
}
