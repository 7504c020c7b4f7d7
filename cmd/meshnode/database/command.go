package database

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"meshnode/cmd/meshnode/servers/setup/dbsetup"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Installers holds a function for each server on which the operator is root.
type Installers = map[string]func(context.Context, dbsetup.Instance) error

// Command holds what the operations share.
type Command struct {
	Client *api.Client
	// Installers may log in to the servers, and is called more than once.
	Installers  func() (Installers, error)
	Progress    io.Writer // safe for concurrent use
	Connections int       // 0 keeps the limit, or sizes it for a new instance
	Force       bool      // a restore may replace a data folder that is gone
}

// Run runs one action of the node. Either stream may be nil.
func (c Command) Run(ctx context.Context, action api.DatabaseAction, r api.DatabaseRequest, in io.Reader,
	out io.Writer) (api.DatabaseResult, error) {
	return api.RunSession(ctx, c.Client, api.OpDatabase, api.SessionRequest[api.DatabaseRequest]{Params: []string{string(action)}, Body: r,
		Stdio: api.Stdio{In: in, Out: cmp.Or(out, io.Discard), Err: c.Progress}})
}

func (c Command) do(ctx context.Context, action api.DatabaseAction, r api.DatabaseRequest) error {
	_, err := c.Run(ctx, action, r, nil, nil)
	return err
}

// List returns all databases.
func (c Command) List(ctx context.Context) ([]api.Database, error) {
	return api.Ask(ctx, c.Client, api.OpDatabases, api.None{})
}

// AwaitService returns once the service leads to the database's server.
func (c Command) AwaitService(ctx context.Context, d api.DatabaseResult) error {
	limited, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var service spec.App
	var readErr error
	for workers, err := range api.Watch(limited, c.Client, api.OpWorkers, api.WorkersQuery{App: d.App}) {
		// Another server may have changed the service so recently that this one does not know yet.
		apps, appsErr := c.Client.Apps(limited, []string{d.App})
		if limited.Err() == nil {
			readErr = appsErr
		}
		if appsErr != nil {
			continue
		}
		service = apps[d.App]
		serves := func(w api.WorkerStatus) bool {
			return w.Status == api.WorkerReady && (w.Node == d.Target || service.IsReplicated())
		}
		if service.Stopped ||
			(err == nil &&
				(len(workers) == 1 || service.IsReplicated()) &&
				slices.ContainsFunc(workers, serves)) {
			return nil
		}
	}
	if ctx.Err() == nil && readErr != nil {
		return fmt.Errorf("%s is set up, but its state cannot be read: %w", d.App, readErr)
	}
	if ctx.Err() == nil && service.IsReplicated() {
		return fmt.Errorf("%s has no primary; start its other servers, or if they are lost: %s -undo -force", d.App,
			api.FormatDatabaseCommand("replicate", d.DatabaseID))
	}
	return cmp.Or(ctx.Err(), fmt.Errorf("%s is set up, but apps do not reach it; see: meshnode status", d.App))
}

// Create makes a database, or completes and checks one that exists. The result has the state from before.
func (c Command) Create(ctx context.Context, r api.DatabaseRequest) (api.DatabaseResult, error) {
	d, err := c.prepare(ctx, r)
	goal := dbsetup.Existing
	switch {
	case err != nil:
		return d, err
	case d.State == api.DatabaseIncomplete:
		goal = dbsetup.New
	case d.Target != d.Node:
		return d, api.Errorf(api.CodeConflict, "to bring it to another server: "+api.FormatDatabaseCommand("restore", d.DatabaseID)+
			" -on-node "+api.ShellQuote(d.Target), "%s exists on %s, and is %s", d.App, d.Node, d.State)
	}
	err = c.install(ctx, d, goal)
	if err == nil {
		err = c.do(ctx, api.DatabaseCreate, r)
	}
	if err != nil {
		return d, err
	}
	return d, c.AwaitService(ctx, d)
}

// Restore fills a database from r.At, r.Copy or dump. With none, it moves the running one. The result has the state from before.
func (c Command) Restore(ctx context.Context, r api.DatabaseRequest, dump io.Reader) (api.DatabaseResult, error) {
	d, err := c.prepare(ctx, r)
	action, goal := api.DatabaseRestore, dbsetup.New
	if r.Copy == "" && r.At.IsZero() && dump == nil {
		action = api.DatabaseMove
	}
	if c.Force {
		goal = dbsetup.Replacement
	}
	if err == nil && (d.State != api.DatabaseUp || d.Target != d.Node) {
		err = c.install(ctx, d, goal)
	}
	if err == nil {
		r.Node = d.Target
		err = c.load(ctx, action, r, dump)
	}
	if err == nil {
		err = c.AwaitService(ctx, d)
	}
	if err != nil || d.Engine != spec.Redis || d.Target == d.Node {
		return d, err
	}
	installers, err := c.Installers()
	if installers[d.Node] != nil {
		err = installers[d.Node](ctx, dbsetup.Instance{DatabaseResult: d, Goal: dbsetup.Stopped})
	}
	return d, err
}

// load tries the moment r.At, if there is one, before the backup r.Copy.
func (c Command) load(ctx context.Context, action api.DatabaseAction, r api.DatabaseRequest, dump io.Reader) error {
	backup := r.Copy
	if !r.At.IsZero() {
		r.Copy = api.ArchiveCopy
	}
	_, err := c.Run(ctx, action, r, dump, nil)
	if err == nil || backup == r.Copy || backup == "" {
		return err
	}
	err = c.giveUpMoment(r, backup, err)
	if err != nil {
		return err
	}
	r.Copy, r.At = backup, time.Time{}
	_, err = c.Run(ctx, action, r, nil, nil)
	return err
}

// giveUpMoment returns nil only if no server has the archive's version of PostgreSQL. After any other failure, a repeated command may
// still save the last writes.
func (c Command) giveUpMoment(r api.DatabaseRequest, backup string, failure error) error {
	command := api.FormatDatabaseCommand("restore", r.DatabaseID)
	if r.Bucket != "" {
		command += " -bucket URL"
	}
	if api.CodeOf(failure) != api.CodeNotFound {
		return fmt.Errorf("%s; repeat the command, or do without the writes since the last backup: %s %s", failure.Error(), command, backup)
	}
	fmt.Fprintf(c.Progress, "warning: the writes since the last backup are missing, as the archive does not load: %v; "+
		"once that is corrected: %s -at %s\n", failure, command, r.At.UTC().Format(time.RFC3339))
	return nil
}

// FindNewerMoment returns the last moment in the archive of a database that is gone. It is zero unless that is later than its backups.
func (c Command) FindNewerMoment(ctx context.Context, d api.Database, r api.DatabaseRequest) time.Time {
	if d.Engine != spec.Postgres {
		return time.Time{}
	}
	found, err := c.Run(ctx, api.DatabaseFindMoment, r, nil, nil)
	if err != nil {
		fmt.Fprintf(c.Progress, "warning: the writes since the last backup cannot be restored: %v\n", err)
		return time.Time{}
	}
	if found.Archive != nil && found.Archive.Unread != "" {
		fmt.Fprintf(c.Progress, "warning: there may be newer data, but %s\n", found.Archive.Unread)
	}
	backups := d.ListBackups()
	if len(backups) > 0 && !found.Moment.After(backups[0].Time) {
		return time.Time{}
	}
	return found.Moment
}

// BackUp takes a proven backup of one database.
func (c Command) BackUp(ctx context.Context, id spec.DatabaseID) error {
	return c.do(ctx, api.DatabaseBackUp, api.DatabaseRequest{DatabaseID: id})
}

// Recover brings back a database whose record has come from a snapshot of another cluster. It loads dump, or if that is nil,
// a backup from the bucket that r names. With wantsNewest, the archive in that bucket comes first.
func (c Command) Recover(ctx context.Context, d api.Database, r api.DatabaseRequest, dump io.Reader, wantsNewest bool) error {
	r.DatabaseID = d.DatabaseID
	// Its server may have survived, with newer data.
	if c.do(ctx, api.DatabaseCreate, r) == nil {
		fmt.Fprintf(c.Progress, "%s: a server still has its data\n", d.App)
		return c.AwaitService(ctx, api.DatabaseResult{Database: d, Target: d.Node})
	}
	if dump != nil {
		return c.RestoreDump(ctx, d.DatabaseID, dump)
	}
	err := fmt.Errorf("the snapshot has no dump; load one: %s FILE", api.FormatDatabaseCommand("restore", d.DatabaseID))
	if wantsNewest {
		r.At = c.FindNewerMoment(ctx, d, r)
	}
	if !r.At.IsZero() {
		set := r.Copy
		r.Copy = ""
		failure := c.RestoreCopy(ctx, r)
		if failure == nil {
			return nil
		}
		failure = c.giveUpMoment(r, set, failure)
		if failure != nil {
			return failure
		}
		r.At = time.Time{}
	}
	for _, backup := range d.ListBackups() {
		if r.Bucket == "" || backup.OffSite == "" {
			continue
		}
		r.Copy = backup.Name
		err = c.RestoreCopy(ctx, r)
		if err == nil || backup.Reason == "" { // an older one would fail for the same reason
			break
		}
		fmt.Fprintf(c.Progress, "warning: the unproven backup %s does not load: %v\n", backup.Name, err)
	}
	return err
}

// RestoreDump is Restore for a snapshot's dump, with a report.
func (c Command) RestoreDump(ctx context.Context, id spec.DatabaseID, dump io.Reader) error {
	restored, err := c.Restore(ctx, api.DatabaseRequest{DatabaseID: id}, dump)
	if err != nil {
		return err
	}
	fmt.Fprintf(c.Progress, "%s: runs on %s with the snapshot's data\n", restored.App, restored.Target)
	err = c.BackUp(ctx, id) // no server has one yet
	if err != nil {
		fmt.Fprintf(c.Progress, "warning: %v\n", err) // the data is back, and status reports this until a backup succeeds
	}
	return nil
}

// RestoreCopy is Restore for r.Copy or r.At, with a report.
func (c Command) RestoreCopy(ctx context.Context, r api.DatabaseRequest) error {
	restored, err := c.Restore(ctx, r, nil)
	if err != nil {
		return err
	}
	what := "the backup " + r.Copy
	if !r.At.IsZero() {
		what = "its writes up to " + r.At.UTC().Format(time.DateTime) + " UTC"
	}
	fmt.Fprintf(c.Progress, "%s: runs on %s with %s\n", restored.App, restored.Target, what)
	return nil
}

// Delete removes one former database, or else the database with all its copies on the servers.
func (c Command) Delete(ctx context.Context, d api.Database, former string) error {
	if d.Engine == spec.Redis && former == "" && d.Preview == "" {
		installers, err := c.Installers()
		for _, node := range listRunningServers(d) {
			if err == nil && installers[node] == nil {
				err = fmt.Errorf("removing %s needs root on %s; use a context with its SSH login, or run this there with sudo", d.App, node)
			}
		}
		for _, node := range slices.Sorted(maps.Keys(installers)) {
			if err == nil {
				err = installers[node](ctx, dbsetup.Instance{DatabaseResult: api.DatabaseResult{Database: d}, Goal: dbsetup.Removed})
			}
		}
		if err != nil {
			return err
		}
	}
	return c.do(ctx, api.DatabaseDelete, api.DatabaseRequest{DatabaseID: d.DatabaseID, Copy: former})
}

// listRunningServers returns those on which a database would go on running after the deletion of its record.
func listRunningServers(d api.Database) (nodes []string) {
	if d.State == api.DatabaseUp || d.State == api.DatabaseDown {
		nodes = append(nodes, d.Node)
	}
	for _, m := range cmp.Or(d.Replication, &api.Replication{}).Members {
		if m.Role != api.ReplicaDown {
			nodes = append(nodes, m.Node)
		}
	}
	return nodes
}

// Use gives a database to the apps that have kept the URL of a file. They get it at their next start.
func (c Command) Use(ctx context.Context, id spec.DatabaseID) error {
	return c.do(ctx, api.DatabaseUse, api.DatabaseRequest{DatabaseID: id})
}
