package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/node/portable/api"
	"meshnode/node/portable/text/foldername"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// Plan is what has to change for the configuration to be that of a snapshot.
type Plan struct {
	apps     []planning.Change
	want     map[string]spec.App // as they are to be
	settings map[string]string   // that change; "" = back to the default
	notes    []string
	records  api.RestoredRecords
	hosts    map[string][]string // the added hosts that come back, by app
	bucket   spec.Secret         // the saved setting backup_bucket, if this cluster takes it over
	saved    map[string]spec.App // as the snapshot has them
	skipped  []string            // servers of the snapshot whose files did not arrive
	arrived  []SharedPath        // the shared paths that were restored
	restored []SharedPath        // those that are in place now, with the server that had them
	missing  []string            // all that does not come back

	from        *Snapshot
	newerFiles  NewerFiles
	hasNewer    map[[2]string]bool // by the snapshot's server, and project: its hourly copy has arrived
	servers     serverMapping
	report      func(format string, args ...any)
	awaitsFiles map[string]bool // apps that got their settings, but no files
}

// changing are the names of the apps that change: first those that go, and with them their addresses. New ones come in
// the order in which they were created, so that a database starts before its clients.
func (r *Plan) changing() (out []string) {
	for _, action := range []string{planning.ActionDelete, planning.ActionChange, planning.ActionCreate} {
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
func restoring(have, from *spec.Cluster) Plan {
	r := Plan{want: make(map[string]spec.App), settings: make(map[string]string), saved: make(map[string]spec.App)}
	names := maps.Collect(have.Apps.All())
	maps.Insert(names, from.Apps.All())
	for _, name := range slices.Sorted(maps.Keys(names)) {
		old, known := have.Apps.Lookup(name)
		kept, wanted := from.Apps.Lookup(name)
		if old.IsDatabase() || kept.IsDatabase() { // an earlier version may lead to the data from before a move
			continue
		}
		if !wanted {
			r.apps = append(r.apps, planning.Change{App: name, Action: planning.ActionDelete})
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
		p := planning.Compare(old, app)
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
	if from.Settings[spec.SettingOwnPorts] == "" {
		delete(keys, spec.SettingOwnPorts) // a restore opens no ports
	}
	for key := range keys {
		if have.Settings[key] != from.Settings[key] && !strings.HasPrefix(key, spec.DrainPrefix) { // configuration.bin has them
			r.settings[key] = from.Settings[key]
		}
	}
	return r
}

func (r *Plan) text() string {
	var b strings.Builder
	for _, note := range r.notes {
		b.WriteString(note + "\n")
	}
	b.WriteString(planning.Describe(r.apps) + formatRecords(r.records) + formatHosts(r.hosts))
	for _, key := range slices.Sorted(maps.Keys(r.settings)) {
		to := r.settings[key]
		if to == "" {
			to = "its default"
		}
		fmt.Fprintf(&b, "setting %s: becomes %s\n", key, to)
	}
	if r.ResumesOffSite() {
		b.WriteString("the off-site backups go on from this cluster, beside the earlier ones; -rehearsal leaves them off\n")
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

// Options are the user's choices for a restore.
type Options struct {
	FormerKey     string                           // the cluster key that sealed the snapshot, or "" if it is the current one
	Partial       bool                             // skip whatever has secrets that no key opens
	DeletesOthers bool                             // delete the apps that the snapshot does not have
	IsRehearsal   bool                             // do not take over the off-site backups
	NewerFiles    NewerFiles                       // the zero value is none
	Report        func(format string, args ...any) // prints one line of progress
}

// NewPlan checks all that can be known beforehand, and reports what would change.
func NewPlan(ctx context.Context, client *api.Client, from *Snapshot, o Options) (*Plan, error) {
	var servers serverMapping
	have, err := presentState(ctx, client)
	if err != nil {
		return nil, err
	}
	status, err := api.Ask(ctx, client, api.OpStatus, api.None{})
	if err != nil {
		return nil, err
	}
	projects, err := api.Ask(ctx, client, api.OpProjects, api.None{})
	if err == nil {
		servers, err = matchServers(have, from, status.Members)
	}
	if err = cmp.Or(err, checkFolders(from.Content, projects)); err != nil {
		return nil, err
	}
	records := missingRecords(have, from.State)
	if o.IsRehearsal {
		delete(records.Secrets, spec.SettingBackupBucket)
	}
	closed, err := resealSecrets(ctx, client, o, from.State, records)
	if err == nil && len(closed) > 0 && !o.Partial {
		err = unreadableSecretsError(closed)
	}
	if err != nil {
		return nil, err
	}
	want := servers.renameServers(have, from.State)
	gaps := servers.moveAppsToFiles(have, want, from)
	for _, gap := range from.Missing {
		gaps = append(gaps, "the snapshot lacks "+gap)
	}
	r := restoring(have, want)
	r.from, r.servers, r.report, r.awaitsFiles = from, servers, o.Report, make(map[string]bool)
	if have.ID != from.State.ID { // in their own cluster, "data restore" brings them back
		r.newerFiles = o.NewerFiles
	}
	r.records, r.records.Sources = records, missingSources(from.Content, projects)
	r.missing = slices.Concat(gaps, r.skipUnreadable(closed), from.listUnsaved(projects.Data))
	if !o.DeletesOthers {
		r.keepOthers()
	}
	r.hosts = missingHosts(have, from.State)
	r.dropHostsOfSkippedApps()
	r.bucket = r.records.Secrets[spec.SettingBackupBucket]
	delete(r.records.Secrets, spec.SettingBackupBucket) // it comes last, or a backup could catch half a restore
	for _, gap := range r.missing {
		r.notes = append(r.notes, "warning: "+gap)
	}
	current := planning.Cluster{Apps: maps.Collect(have.Apps.All()), Servers: status.Members, Data: projects.Data}
	r.notes = append(r.notes, planning.RestoreWarnings(current, r.listPlaced())...)
	r.report("%s", strings.TrimSuffix(fromWhere(have, from.State)+r.text()+servers.formatSummary(from), "\n"))
	return &r, nil
}

// listPlaced returns the snapshot's apps on the servers that get them.
func (r *Plan) listPlaced() (apps []spec.App) {
	for _, name := range slices.Sorted(maps.Keys(r.saved)) {
		app := r.saved[name]
		app.Placed = r.servers.restoredState(app).Placed
		apps = append(apps, app)
	}
	return apps
}

// belongsToOtherProject reports whether an app has to be deleted to make room for its namesake.
func belongsToOtherProject(old, want spec.App) bool {
	return !old.Bundle.IsZero() && !want.Bundle.IsZero() && old.Bundle.Project != want.Bundle.Project
}

// keepOthers drops each change that would delete an app.
func (r *Plan) keepOthers() {
	var changes []planning.Change
	for _, c := range r.apps {
		switch {
		case c.Action == planning.ActionDelete:
			r.notes = append(r.notes, c.App+": is not in the snapshot, and stays; -delete-others deletes it")
		case belongsToOtherProject(c.Before, r.want[c.App]):
			r.missing = append(r.missing, fmt.Sprintf("the app %s, whose name an app of the project %s has now; -delete-others replaces it",
				c.App, c.Before.Bundle.Project))
		default:
			changes = append(changes, c)
		}
	}
	r.apps = changes
}

// ResumesOffSite reports whether the cluster is to go on with the off-site backups of the snapshot's cluster.
func (r *Plan) ResumesOffSite() bool { return r.bucket.Text != "" }

// RestoreBucket gives the cluster the bucket that the snapshot names.
func (r *Plan) RestoreBucket(ctx context.Context, client *api.Client) error {
	records := api.RestoredRecords{Secrets: map[string]spec.Secret{spec.SettingBackupBucket: r.bucket}}
	_, err := api.Ask(ctx, client, api.OpRestoreRecords, records)
	return err
}

// IsEmpty reports whether the cluster already matches the snapshot.
func (r *Plan) IsEmpty() bool {
	if r.ResumesOffSite() || len(r.hosts) > 0 {
		return false
	}
	return len(r.changing())+len(r.settings)+len(r.records.Secrets)+len(r.records.Operators)+len(r.from.Shared) == 0
}

// Gaps returns what has not come back so far, and whether nothing was left out.
func (r *Plan) Gaps() (missing []string, isComplete bool) {
	return r.missing, len(r.missing)+len(r.skipped) == 0
}

// RestoreData brings back what the apps need: records, settings, shared paths and releases.
func (r *Plan) RestoreData(ctx context.Context, client *api.Client) error {
	r.missing = append(r.missing, restoreRecords(ctx, client, r.records)...)
	if len(r.settings) > 0 {
		if _, err := api.Ask(ctx, client, api.OpSet, api.SetRequest{Values: r.settings}); err != nil {
			return err
		}
	}
	r.restoreNewerFiles(ctx, client)
	if r.restoreShared(ctx, client, r.from, r.servers); ctx.Err() != nil {
		return ctx.Err()
	}
	err := r.forgetRestored(ctx, client)
	if err != nil || len(r.changing()) == 0 {
		return err
	}
	return uploadReleaseChunks(ctx, client, r.from)
}

// RestoreApps changes one app after the other. An app that fails stays as it is, and a second restore tries it again.
func (r *Plan) RestoreApps(ctx context.Context, runner *rollout.Runner) {
	runner.ApplyEach(ctx, r.changing(), rollout.Operation{Send: r.sendApp})
	reload := func(ctx context.Context, client *api.Client, name string) (api.Change, error) {
		return api.Ask(ctx, client, api.OpReload, api.ReloadRequest{}, name)
	}
	runner.ApplyEach(ctx, r.listOutdated(), rollout.Operation{Send: reload})
	r.restoreHosts(ctx, runner.Client)
	outcomes, _ := runner.Outcomes() // the caller reports that error
	for _, o := range outcomes {
		if !o.Succeeded() {
			r.missing = append(r.missing, "the app "+o.App)
		}
	}
}

// listOutdated names the unchanged apps that were running while their shared files arrived. They may have the former ones open.
func (r *Plan) listOutdated() (names []string) {
	for _, c := range r.apps {
		app := c.Want
		hasArrived := func(p SharedPath) bool {
			return p.Project == foldername.Of(app.Bundle.Project) && app.Bundle.Overlaps(p.Name) &&
				(app.Placement.Total == 0 || c.Before.Placed[p.Node] > 0)
		}
		if c.Action == planning.ActionNone && !app.Stopped && !app.Restart.Off && slices.ContainsFunc(r.arrived, hasArrived) {
			names = append(names, c.App)
		}
	}
	return names
}

// DescribeOutcome returns the line for an app that is done.
func (r *Plan) DescribeOutcome(o rollout.Outcome) string {
	switch app, wanted := r.want[o.App]; {
	case !wanted:
		return o.App + ": deleted"
	case r.awaitsFiles[o.App]:
		return o.App + ": has its settings and secrets, and waits for its files; bring them with: meshnode deploy"
	case app.Stopped:
		return o.App + ": is saved and stopped"
	}
	return o.Text()
}

func (r *Plan) sendApp(ctx context.Context, client *api.Client, name string) (api.Change, error) {
	if _, wanted := r.want[name]; !wanted {
		return api.Ask(ctx, client, api.OpDelete, api.None{}, name)
	}
	old, want := r.apps[slices.IndexFunc(r.apps, func(c planning.Change) bool { return c.App == name })].Before, r.want[name]
	if err := r.checkFiles(r.saved[name], old.Name != "", r.from, r.servers); err != nil {
		return api.Change{}, err
	}
	if belongsToOtherProject(old, want) {
		if _, err := api.Ask(ctx, client, api.OpDelete, api.None{}, name); err != nil {
			return api.Change{}, err
		}
		old, want.Standing = spec.App{}, spec.Standing{}
	}
	request := api.StartRequest{App: want, Replace: old.Name != "", Restored: r.servers.restoredState(r.saved[name])}
	changed, err := planning.Put(ctx, client, old, request)
	if e, ok := errors.AsType[*api.Error](err); ok {
		err = api.Errorf(e.Code, e.Remedy, "%s: %s", name, e.Message)
	}
	// A snapshot of the configuration alone has no summary. Scripts restore it, and then deploy.
	if r.awaitsFiles[name] = changed.AwaitsFiles; changed.AwaitsFiles && !want.Stopped && r.from.Node != "" {
		r.missing = append(r.missing, "the files of "+name)
	}
	return changed, err
}

// checkFiles holds back an app that would write into shared paths that have not arrived: a later restore never replaces files.
func (r *Plan) checkFiles(app spec.App, known bool, from *Snapshot, servers serverMapping) error {
	for _, node := range r.skipped {
		why := "is pinned to"
		if !app.Placement.Pinned || app.Placed[node] == 0 {
			why = "has shared paths on"
			isHere := func(f SharedFolder) bool { return f.Node == node && f.Project == foldername.Of(app.Bundle.Project) }
			if known || app.Placement.Pinned || len(app.Bundle.SharedPaths) == 0 || !slices.ContainsFunc(from.Shared, isHere) {
				continue
			}
		}
		return fmt.Errorf("%s %s %s, which did not get its files, and is skipped; restore again when that server works or has left",
			app.Name, why, servers.target[node])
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
