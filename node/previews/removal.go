package previews

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/store/fsm"
	"meshnode/store/spec"
	"meshnode/store/tick"
)

// handleDelete succeeds for a preview that has ended already, because a pull request may outlast its preview.
func (m *Manager) handleDelete(ctx context.Context, _ api.Request, in api.PreviewRequest) (api.Preview, error) {
	err := checkCaller(ctx, in.Of)
	if err != nil {
		return api.Preview{}, err
	}
	err = m.config.CatchUp(ctx)
	if err != nil {
		return api.Preview{}, err
	}
	state := m.config.State()
	r, err := m.find(state, appfile.StagedName(in.Of, in.Name))
	if err != nil {
		return api.Preview{}, err
	}
	if r.Of != in.Of || r.Name != in.Name {
		return api.Preview{}, nil
	}
	if in.IfUnused != "" && (in.IfUnused != r.ID || isUsed(state, r)) {
		return api.Preview{}, nil
	}
	err = m.remove(ctx, state, r.Project)
	if err != nil {
		return api.Preview{}, err
	}
	if in.IfUnused != "" {
		_ = m.refundOrders(ctx, r) // else they lapse within a week
	}
	err = m.removeEndedInTurn(ctx)
	if err != nil {
		return api.Preview{}, api.Errorf(api.CodeUnavailable, "the cluster goes on by itself",
			"the preview %s has ended, but not all is removed yet: %v", r.Name, err)
	}
	return api.Preview{Preview: r.Preview}, nil
}

// isUsed reports whether a preview has had an app, or more than one deploy has opened it.
func isUsed(state *spec.Cluster, r record) bool {
	for _, d := range state.Deployments {
		if d.Project == r.Project && d.ID > r.Index {
			return true
		}
	}
	return r.IsRenewed || slices.ContainsFunc(state.AppsOf(r.Project), func(app spec.App) bool { return !app.IsDatabase() })
}

// Lead ends the previews that expire, and removes what ended ones have left, until ctx ends. Only the leader calls it.
func (m *Manager) Lead(ctx context.Context) {
	for tick.Sleep(ctx, tick.Until(checkInterval)) {
		err := errors.Join(m.expire(ctx, time.Now()), m.removeEndedInTurn(ctx))
		if err != nil && ctx.Err() == nil {
			m.opts.Logger.Debug("cannot remove a preview yet", "err", err)
		}
	}
}

func (m *Manager) expire(ctx context.Context, now time.Time) error {
	state := m.config.State()
	all, err := m.list(state)
	if err != nil {
		return err
	}
	for _, r := range all {
		if now.Before(r.Expires) {
			continue
		}
		err = m.remove(ctx, state, r.Project)
		if err != nil {
			return err
		}
		m.opts.Record(api.Event{Kind: eventKind, Text: fmt.Sprintf("the preview %s of %s has expired", r.Name, r.Of)})
	}
	return nil
}

func (m *Manager) removeEndedInTurn(ctx context.Context) error {
	err := m.changing.Acquire(ctx, 1)
	if err != nil {
		return err
	}
	defer m.changing.Release(1)
	return m.removeEnded(ctx)
}

// removeEnded removes the apps, the databases and the entries of the data map whose preview has no record. Each of them was made after
// its record, so a configuration that has one of them without the record is past the preview's end.
func (m *Manager) removeEnded(ctx context.Context) error {
	state := m.config.State()
	all, err := m.list(state)
	if err != nil {
		return err
	}
	for app := range state.Apps.Pointers() {
		if !app.IsPreview() || app.IsDatabase() || hasID(all, app.PreviewID) {
			continue
		}
		err = m.deleteApp(ctx, app)
		if err != nil {
			return err
		}
	}
	for folder, servers := range state.Data {
		if !spec.IsPreviewID(folder) || hasID(all, folder) {
			continue
		}
		for node := range servers {
			_, err = m.config.Propose(ctx, fsm.Command{Hold: &fsm.SetDataPaths{Project: folder, Node: node}})
			if err != nil {
				return err
			}
		}
	}
	return m.opts.Databases.DeleteOfEndedPreviews(ctx, func(id string) bool {
		current, err := m.list(m.config.State())
		return err == nil && !hasID(current, id)
	})
}

// deleteApp tries again while the app changes, as when it is placed or its deployment rolls back. It spares a new preview's namesake.
func (m *Manager) deleteApp(ctx context.Context, ended *spec.App) error {
	var err error
	for range attempts {
		app := m.config.State().Apps.Get(ended.Name)
		if app.PreviewID != ended.PreviewID {
			return nil
		}
		_, err = m.config.Propose(ctx, fsm.Command{Delete: &fsm.Delete{Name: app.Name, PrevModified: app.Modified}})
		if api.CodeOf(err) != api.CodeConflict && api.CodeOf(err) != api.CodeNotFound {
			return err
		}
		catchUpErr := m.config.CatchUp(ctx)
		if catchUpErr != nil {
			return catchUpErr
		}
	}
	return err
}
