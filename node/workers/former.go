package workers

import (
	"encoding/json"

	"meshnode/node/supervisor/keeper"
	"meshnode/store/spec"
)

// keptNotesEnds is held by the keeper once a node has run that notes the ends of programs there.
const keptNotesEnds = "notes-ends"

// formerRun is what this process found when it began. It does not change afterwards.
type formerRun struct {
	ids   map[string]uint64 // the identities of the apps, for adopted workers that do not know theirs
	ended map[string]stepID // programs that have ended under a release of meshnode which did not note it
}

// NoteFormerRun looks at the workers that this process has adopted. Call it before anything is started.
func (w *Workers) NoteFormerRun(k *keeper.Client) {
	noted, err := k.Holds(keptNotesEnds)
	if err == nil && !noted {
		err = k.Hold(keptNotesEnds, json.RawMessage("true"))
	}
	if err != nil {
		w.log.Warn("the keeper does not answer", "err", err)
	}
	w.former = formerRun{ids: make(map[string]uint64), ended: make(map[string]stepID)}
	for name, app := range w.cluster.State().Apps.All() {
		w.former.ids[name] = app.Created
		if noted || !w.plane.Inherits() || !app.LooksLikeStep() || app.Rollout.Open() || w.Given(app) == 0 {
			continue
		}
		if files := w.Files.State(app); (files == nil || files.Ready) && len(w.plane.Supervisor.StatusOf(name)) == 0 {
			w.former.ended[name] = stepID{app.Created, app.Release}
		}
	}
}

// hasRun reports whether the former process has run this release to its end.
func (f formerRun) hasRun(app spec.App) bool {
	id, ended := f.ended[app.Name]
	return ended && id == stepID{app.Created, app.Release}
}

// RunsDeleted reports whether a slot still belongs to a deleted app of the same name. A server that was cut off never sees the
// configuration without the app, and the release numbers of the two may be equal.
func (w *Workers) RunsDeleted(app spec.App) bool {
	for _, id := range w.plane.Supervisor.AppIDs(app.Name) {
		if id == 0 {
			id = w.former.ids[app.Name]
		}
		if id != 0 && id != app.Created {
			return true
		}
	}
	return false
}
