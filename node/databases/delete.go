package databases

import (
	"context"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// delete removes the former database j.Copy, or else everything. The record goes last, so that a repeated command finishes the work.
func (m *instances) delete(ctx context.Context, j job, r record) error {
	j = j.withStreams(nil, j.Out)
	if j.Copy != "" {
		return m.deleteFormer(ctx, j, r)
	}
	for _, former := range r.Former {
		err := m.deleteFormer(ctx, j.withCopy(former.Name), r)
		if err != nil {
			return err
		}
	}
	if m.isMember(r.Node) && !r.isPreviewRedis() { // each server removes the files of a preview
		err := m.runAt(ctx, r.Node, peerDelete, j)
		if err != nil {
			return err
		}
	}
	_, err := m.updateRecord(ctx, r, func(current *record) error {
		current.Cluster = "" // from now on, nothing backs it up or brings its service back
		return nil
	})
	if err == nil && m.config.State().Apps.Get(r.App).Env[spec.DatabaseMark] == r.Secret() {
		_, err = m.config.Propose(ctx, fsm.Command{Delete: &fsm.Delete{Name: r.App, PrevModified: fsm.Any}})
	}
	if err != nil {
		return err
	}
	for _, node := range m.servers.listNames() {
		m.backups.pruneBackups(ctx, j, []api.DatabaseCopy{{Node: node}})
	}
	_, err = m.updateRecord(ctx, r, func(current *record) error {
		*current = record{}
		return nil
	})
	return err
}

func (m *instances) deleteFormer(ctx context.Context, j job, r record) (err error) {
	former, isKnown := findCopy(r.Former, j.Copy)
	if !isKnown {
		return api.Errorf(api.CodeNotFound, "see: meshnode db list", "%s has no former database %q", r.App, j.Copy)
	}
	if m.isMember(former.Node) {
		err = m.runAt(ctx, former.Node, peerDelete, j)
	}
	if err != nil {
		return err
	}
	_, err = m.updateRecord(ctx, r, func(current *record) error {
		current.Former = slices.DeleteFunc(current.Former, func(c api.DatabaseCopy) bool { return c.Name == j.Copy })
		return nil
	})
	return err
}

func (m *instances) dropHere(ctx context.Context, j job, r record) error {
	if j.Copy == "" && r.Node != m.self {
		return movedError(r)
	}
	if r.Engine == spec.Postgres && !m.engines.HasFolder(r.Database) {
		if !r.isIncomplete() {
			j.report("warning: %s has no %s; if its disk comes back, the data is still on it", m.self, r.SettingsFile())
		}
		return nil
	}
	return m.open(r).Drop(ctx, j.Copy)
}
