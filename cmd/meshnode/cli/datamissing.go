package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/cmd/meshnode/restore"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func (m *dataMover) listMissing() []spec.MissingData {
	return slices.DeleteFunc(slices.Clone(m.projects.Missing), func(lost spec.MissingData) bool { return lost.Project != m.bundle.Project })
}

// recoverFunc gives a server a copy of missing data, and returns the part that has arrived.
type recoverFunc func(ctx context.Context, lost spec.MissingData, to string) (spec.MissingData, error)

// restoreData takes a snapshot's name, or with -at a path. Both may be empty.
func (m *dataMover) restoreData(ctx context.Context, arg string) error {
	if !m.at.IsZero() && (arg != "" || len(m.listMissing()) == 0) {
		return m.restoreDeleted(ctx, arg)
	}
	if arg == "" || len(m.listMissing()) == 0 {
		return m.resolveMissing(ctx, m.recoverFromCopy)
	}
	key, err := readFormerKey(m.c, m.keyFile)
	if err != nil {
		return err
	}
	snap, err := openSnapshot(ctx, m.client, m.c.path(arg), key)
	if err != nil {
		return err
	}
	defer snap.Close()
	return m.resolveMissing(ctx, restore.Recovery{Client: m.client, Snapshot: snap, Projects: m.projects, Report: m.c.say}.Send)
}

// resolveMissing restores a project's missing data, or without bringBack gives it up. Then it waits for the apps.
func (m *dataMover) resolveMissing(ctx context.Context, bringBack recoverFunc) (err error) {
	missing := m.listMissing()
	if len(missing) == 0 {
		return api.Errorf(api.CodeConflict, m.client.AdaptRemedy("if their server is down for good, first run: meshnode force-leave NAME")+
			"; to bring deleted files back: meshnode data restore "+api.ShellQuote(m.app.Name)+" -at TIME",
			"no files of %s count as missing", m.app.Name)
	}
	apps, err := fetchProjectApps(ctx, m.client, m.app.ProjectName(), "")
	wanted := m.to
	var waiting []string
	for _, lost := range missing {
		m.to = wanted
		users := slices.DeleteFunc(slices.Clone(apps), func(a spec.App) bool { return !a.HasOneServer() || !lost.Concerns(a) })
		if err == nil {
			err = m.resolveRecord(ctx, lost, users, bringBack)
		}
		waiting = append(waiting, spec.NamesOf(slices.DeleteFunc(users, func(a spec.App) bool { return a.Stopped || a.Restart.Off }))...)
	}
	if err != nil {
		return err
	}
	return m.awaitApps(ctx, waiting, bringBack != nil)
}

// resolveRecord ends the record last, so that an interrupted command can be repeated.
func (m *dataMover) resolveRecord(ctx context.Context, lost spec.MissingData, users []spec.App, bringBack recoverFunc) error {
	hasData := func(node string) bool { return len(m.projects.Data[lost.Project][node]) > 0 }
	preferred := slices.Concat([]string{lost.Node}, slices.DeleteFunc(listDataServers(m.status), hasData))
	for _, app := range users {
		preferred = slices.Concat(slices.Collect(maps.Keys(app.Placed)), app.Placement.Nodes, preferred)
	}
	err := m.chooseServer(preferred)
	if err == nil && bringBack != nil {
		lost, err = bringBack(ctx, lost, m.to)
	}
	if err != nil || len(lost.Paths) == 0 {
		return err
	}
	current, err := m.client.Apps(ctx, spec.NamesOf(users))
	for _, user := range users {
		app := current[user.Name]
		isHere := app.Placed[m.to] > 0 || slices.Equal(app.Placement.Nodes, []string{m.to})
		hasOwnData := slices.ContainsFunc(m.projects.Data.ServersOf(app.WithFoundData(m.projects.Data).Bundle), func(node string) bool {
			return app.Placed[node] > 0 || slices.Contains(app.Placement.Nodes, node)
		})
		if err == nil && !isHere && !hasOwnData {
			_, err = planning.Put(ctx, m.client, app, api.StartRequest{App: planning.PlaceWithData(app, m.to), Replace: true})
		}
	}
	if err == nil {
		_, err = api.Ask(ctx, m.client, api.OpForgetData, lost)
	}
	if err == nil && bringBack == nil {
		m.c.say("%s no longer waits for %s", m.app.Name, lost)
	}
	return err
}

// awaitApps fails if data is still missing. An app that ran while its files arrived is reloaded, as it may have read the empty folder.
func (m *dataMover) awaitApps(ctx context.Context, names []string, hasNewFiles bool) (err error) {
	m.projects, err = api.Ask(ctx, m.client, api.OpProjects, api.None{})
	for _, lost := range m.listMissing() {
		err = cmp.Or(err, fmt.Errorf("%s still lacks %s; bring them back or do without, and then run: meshnode data forget %s", m.app.Name,
			lost, api.ShellQuote(m.app.Name)))
	}
	if err != nil {
		return err
	}
	send := func(ctx context.Context, client *api.Client, name string) (api.Change, error) {
		if hasNewFiles && slices.ContainsFunc(m.status.Apps, func(a api.AppStatus) bool { return a.App == name && a.Ready > 0 }) {
			return api.Ask(ctx, client, api.OpReload, api.ReloadRequest{}, name)
		}
		current, err := client.Apps(ctx, []string{name})
		if err != nil {
			return api.Change{}, err
		}
		return planning.Put(ctx, client, current[name], api.StartRequest{App: current[name], Replace: true})
	}
	r := m.newRunner(ctx, m.c, m.client, wording{})
	r.ApplyEach(ctx, slices.Compact(slices.Sorted(slices.Values(names))), rollout.Operation{Send: send})
	return m.finishRollout(ctx, m.c, r)
}
