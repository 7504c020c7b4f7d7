package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/rollout"
	"meshnode/node/api"
	"meshnode/node/config/foldername"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// restoration is what has to change for the configuration to be that of a snapshot.
type restoration struct {
	apps     []rollout.Change
	want     map[string]spec.App // as they are to be
	settings map[string]string   // that change; "" = back to the default
	notes    []string
	records  api.RestoredRecords
	saved    map[string]spec.App // as the snapshot has them
	skipped  []string            // servers of the snapshot whose files did not arrive
	arrived  []sharedPath        // the shared paths that were restored
	missing  []string            // all that does not come back
}

// changing are the names of the apps that change: first those that go, and with them their addresses. New ones come in
// the order in which they were created, so that a database starts before its clients.
func (r *restoration) changing() (out []string) {
	for _, action := range []string{rollout.ActionDelete, rollout.ActionChange, rollout.ActionCreate} {
		first := len(out)
		for _, p := range r.apps {
			if p.Action == action {
				out = append(out, p.App)
			}
		}
		slices.SortStableFunc(out[first:], func(a, b string) int { return cmp.Compare(r.saved[a].Created, r.saved[b].Created) })
	}
	return out
}

// restoring compares what there is with what a snapshot holds.
func restoring(have, from *spec.Cluster) restoration {
	r := restoration{want: make(map[string]spec.App), settings: make(map[string]string), saved: make(map[string]spec.App)}
	names := maps.Collect(have.Apps.All())
	maps.Insert(names, from.Apps.All())
	for _, name := range slices.Sorted(maps.Keys(names)) {
		old, known := have.Apps.Lookup(name)
		kept, wanted := from.Apps.Lookup(name)
		if !wanted {
			r.apps = append(r.apps, rollout.Change{App: name, Action: rollout.ActionDelete})
			continue
		}
		if kept.Rollout.Open() {
			r.notes = append(r.notes, fmt.Sprintf("%s: release %d was not on all servers when it was saved; it is release %d that comes back", name, kept.Release, kept.Rollout.Stable))
		}
		app, _ := from.For(kept, "") // what reads snapshots has checked that it is there
		r.saved[name] = app
		app.Standing = spec.Standing{Modified: old.Modified, Learned: old.Learned}
		app.Order = app.Order.Lasting()
		r.want[name] = app
		p := rollout.Compare(old, app)
		if !known && !app.Bundle.IsZero() { // its keys would fill the screen
			p.Differences = nil
		}
		r.apps = append(r.apps, p)
	}
	keys := maps.Clone(have.Settings)
	if keys == nil {
		keys = make(map[string]string)
	}
	maps.Copy(keys, from.Settings)
	delete(keys, spec.SettingIsolation) // it belongs to the servers: without it, theirs would run apps as root
	for key := range keys {
		if have.Settings[key] != from.Settings[key] && !strings.HasPrefix(key, spec.DrainPrefix) { // configuration.bin has them
			r.settings[key] = from.Settings[key]
		}
	}
	return r
}

func (r *restoration) text() string {
	var b strings.Builder
	for _, note := range r.notes {
		b.WriteString(note + "\n")
	}
	b.WriteString(rollout.Describe(r.apps) + recordsText(r.records))
	for _, key := range slices.Sorted(maps.Keys(r.settings)) {
		to := r.settings[key]
		if to == "" {
			to = "its default"
		}
		fmt.Fprintf(&b, "setting %s: becomes %s\n", key, to)
	}
	return b.String()
}

// presentState returns the configuration that a majority agrees on.
func presentState(ctx context.Context, client *api.Client) (*spec.Cluster, error) {
	now, err := api.Ask(ctx, client, api.OpSnapshot, api.None{})
	if err != nil {
		return nil, err
	}
	if !now.Current {
		return nil,
			api.Errorf(api.CodeNoQuorum, "see: meshnode status", "nothing can be restored now: no majority of the voting servers answers")
	}
	have, err := fsm.ReadSnapshot(now.State)
	if err != nil {
		return nil, fmt.Errorf("what the node sent cannot be read: %w", err)
	}
	return have, nil
}

// restore makes the configuration that of a file, one change after the other, each as its own verb would make it: what fails stays as it is, and
// is made by doing it again.
func (s *snapshotFlags) restore(ctx context.Context, c *console, client *api.Client, path string) error {
	from, err := openSnapshot(path)
	if err != nil {
		return err
	}
	defer from.Close()
	r, servers, err := s.planRestore(ctx, c, client, from)
	if err != nil {
		return err
	}
	switch changes := len(r.changing()) + len(r.settings) + len(r.records.Secrets) + len(r.records.Operators) + len(from.shared); {
	case changes == 0 && s.json:
		err = c.printJSON([]rollout.Outcome{})
	case changes == 0 && len(r.missing) == 0:
		err = c.print("all is as in the file already")
	case changes == 0:
	case !s.yes && !c.confirm("Make it so?"):
		c.say("meshnode: nothing was changed")
		return quiet{exitRefused}
	default:
		err = s.carryOut(ctx, c, client, &r, restoreSource{from, servers})
	}
	for _, gap := range r.missing {
		c.say("%s: %s", itemMissing, gap)
	}
	if err == nil && len(r.missing)+len(r.skipped) > 0 {
		return errors.New("the restore is not complete; the lines above say what is missing")
	}
	return err
}

// planRestore checks all that can be known beforehand, and prints what would change.
func (s *snapshotFlags) planRestore(ctx context.Context, c *console, client *api.Client, from *snapshotFile) (
	r restoration, servers successors, err error,
) {
	have, err := presentState(ctx, client)
	if err != nil {
		return r, servers, err
	}
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return r, servers, err
	}
	projects, err := api.Ask(ctx, client, api.OpProjects, api.None{})
	if err == nil || api.IsUnknownRoute(err) {
		servers, err = matchServers(have, from, status.Members)
	}
	if err = cmp.Or(err, checkFolders(from.snapshotContent, projects)); err != nil {
		return r, servers, err
	}
	records := missingRecords(have, from.state)
	closed, err := s.resealSecrets(ctx, c, client, from.state, records)
	if err == nil && len(closed) > 0 && !s.partial {
		err = errClosedSecrets(closed)
	}
	if err != nil {
		return r, servers, err
	}
	want := servers.rename(have, from.state)
	gaps := servers.followFiles(have, want, from)
	for _, gap := range from.Missing {
		gaps = append(gaps, "the snapshot lacks "+gap)
	}
	r = restoring(have, want)
	r.records, r.records.Sources = records, missingSources(from.snapshotContent, projects)
	r.missing = slices.Concat(gaps, r.leaveOutClosed(closed), from.listUnsaved(projects.Data))
	for _, gap := range r.missing {
		r.notes = append(r.notes, "warning: "+gap)
	}
	var saved []spec.App
	for _, name := range slices.Sorted(maps.Keys(r.saved)) {
		app := r.saved[name]
		app.Placed = servers.restored(app).Placed
		saved = append(saved, app)
	}
	current := rollout.Cluster{Apps: maps.Collect(have.Apps.All()), Servers: status.Members, Data: projects.Data}
	r.notes = append(r.notes, rollout.WarnOfRestore(current, saved)...)
	c.say("%s", strings.TrimSuffix(fromWhere(have, from.state)+r.text()+servers.text(from), "\n"))
	return r, servers, nil
}

// restoreSource is a snapshot, with the servers that get its parts.
type restoreSource struct {
	*snapshotFile
	servers successors
}

// carryOut brings back what the apps need, and then the apps.
func (s *snapshotFlags) carryOut(ctx context.Context, c *console, client *api.Client, r *restoration, from restoreSource) error {
	r.missing = append(r.missing, restoreRecords(ctx, client, r.records)...)
	if len(r.settings) > 0 {
		if _, err := api.Ask(ctx, client, api.OpSet, api.SetRequest{Values: r.settings}); err != nil {
			return err
		}
	}
	if r.restoreShared(ctx, c, client, from.snapshotFile, from.servers); ctx.Err() != nil {
		return ctx.Err()
	}
	if len(r.changing()) > 0 {
		if err := restoreReleases(ctx, client, from.snapshotFile); err != nil {
			return err
		}
	}
	v := r.change(from.snapshotFile, from.servers)
	runner := s.newRunner(ctx, c, client, v.wording)
	runner.Each(ctx, r.changing(), v.Operation)
	runner.Each(ctx, r.listOutdated(), rollout.Operation{Send: func(ctx context.Context, client *api.Client, name string) (api.Change,
		error) {
		return api.Ask(ctx, client, api.OpReload, api.ReloadRequest{}, name)
	}})
	outcomes, _ := runner.Outcomes() // finish returns that error
	for _, o := range outcomes {
		if !o.Succeeded() {
			r.missing = append(r.missing, "the app "+o.App)
		}
	}
	return s.finish(ctx, c, runner)
}

// listOutdated names the unchanged apps that were running while their shared files arrived. They may have the former ones open.
func (r *restoration) listOutdated() (names []string) {
	for _, c := range r.apps {
		app := c.Want
		hasArrived := func(p sharedPath) bool {
			return p.Project == foldername.Of(app.Bundle.Project) && app.Bundle.Overlaps(p.Name) &&
				(app.Placement.Total == 0 || c.Before.Placed[p.node] > 0)
		}
		if c.Action == rollout.ActionNone && !app.Stopped && !app.Restart.Off && slices.ContainsFunc(r.arrived, hasArrived) {
			names = append(names, c.App)
		}
	}
	return names
}

// change makes one app after the other what the snapshot says.
func (r *restoration) change(from *snapshotFile, servers successors) appVerb {
	awaitsFiles := make(map[string]bool)
	return appVerb{
		wording: wording{done: func(o rollout.Outcome) string {
			switch app, wanted := r.want[o.App]; {
			case !wanted:
				return o.App + ": deleted"
			case awaitsFiles[o.App]:
				return o.App + ": has its settings and secrets, and waits for its files; bring them with: meshnode deploy"
			case app.Stopped:
				return o.App + ": is known and stopped"
			}
			return o.Text()
		}},
		Operation: rollout.Operation{Send: func(ctx context.Context, client *api.Client, name string) (api.Change, error) {
			if _, wanted := r.want[name]; !wanted {
				return api.Ask(ctx, client, api.OpDelete, api.None{}, name)
			}
			old, want := r.apps[slices.IndexFunc(r.apps, func(c rollout.Change) bool { return c.App == name })].Before, r.want[name]
			if err := r.checkFiles(r.saved[name], old.Name != "", from, servers); err != nil {
				return api.Change{}, err
			}
			if !old.Bundle.IsZero() && !want.Bundle.IsZero() && old.Bundle.Project != want.Bundle.Project { // another project has its name
				if _, err := sendDelete(ctx, client, name); err != nil {
					return api.Change{}, err
				}
				old, want.Standing = spec.App{}, spec.Standing{}
			}
			request := api.StartRequest{App: want, Replace: old.Name != "", Restored: servers.restored(r.saved[name])}
			changed, err := rollout.Put(ctx, client, old, request)
			if api.IsUnknownField(err, "restored") {
				request.Restored = nil
				changed, err = rollout.Put(ctx, client, old, request)
			}
			if e, ok := errors.AsType[*api.Error](err); ok {
				err = api.Errorf(e.Code, e.Remedy, "%s: %s", name, e.Message)
			}
			// A snapshot of the configuration alone has no summary. Scripts restore it, and then deploy.
			if awaitsFiles[name] = changed.AwaitsFiles; changed.AwaitsFiles && !want.Stopped && from.Node != "" {
				r.missing = append(r.missing, "the files of "+name)
			}
			return changed, err
		}},
	}
}

// checkFiles holds back an app that would write into shared paths that have not arrived: a later restore never replaces files.
func (r *restoration) checkFiles(app spec.App, known bool, from *snapshotFile, servers successors) error {
	for _, node := range r.skipped {
		why := "is pinned to"
		if !app.Placement.Pinned || app.Placed[node] == 0 {
			why = "has shared paths on"
			isHere := func(f sharedFolder) bool { return f.Node == node && f.Project == foldername.Of(app.Bundle.Project) }
			if known || app.Placement.Pinned || len(app.Bundle.SharedPaths) == 0 || !slices.ContainsFunc(from.shared, isHere) {
				continue
			}
		}
		return fmt.Errorf("%s %s %s, which did not get its files, and is skipped; restore again when that server works or has left",
			app.Name, why, servers.of[node])
	}
	return nil
}

// fromWhere says which configuration a snapshot is.
func fromWhere(have, from *spec.Cluster) string {
	if have.ID != from.ID {
		return fmt.Sprintf("This is a snapshot of another cluster, %s, at its index %d; this one is %s.\n", from.ID, from.Index, have.ID)
	}
	return fmt.Sprintf("This is a snapshot of this cluster at index %d; it is at %d now.\n", from.Index, have.Index)
}
