package cli

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/cmd/meshnode/display/screen"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func (d *dbCommand) create(ctx context.Context) error {
	_, err := d.findDatabase(ctx)
	err = cmp.Or(err, d.Client.CheckVersion(ctx))
	if err != nil {
		return err
	}
	before, err := d.Create(ctx, d.request)
	if err == nil && d.extension != "" {
		err = d.Extend(ctx, before, d.extension)
	}
	if err != nil {
		return err
	}
	if before.OwnURLFile != "" {
		return d.finishBesideOwnURL(ctx, before, d.Force)
	}
	for _, app := range d.folder.Apps {
		if !app.Step.IsZero() && before.State == api.DatabaseIncomplete && before.Engine == spec.Postgres &&
			!app.SetsVariable("DATABASE_URL") {
			d.c.say("the database is empty; if %s is its migration, run: meshnode reload %s", app.Name, api.ShellQuote(app.Name))
		}
	}
	return d.finish(ctx, before, len(before.ListBackups()) == 0)
}

// finishBesideOwnURL is finish for apps that take the variable from a file. They go on with that URL, unless switches is set.
func (d *dbCommand) finishBesideOwnURL(ctx context.Context, before api.DatabaseResult, switches bool) error {
	if switches {
		if err := d.Use(ctx, before.DatabaseID); err != nil {
			return err
		}
		return d.finish(ctx, before, true)
	}
	d.c.say("to switch them with their data: %s DUMP; to switch them to it as it is: %s -force",
		api.FormatDatabaseCommand("restore", before.DatabaseID), api.FormatDatabaseCommand("create", before.DatabaseID))
	err := d.BackUp(ctx, before.DatabaseID)
	printErr := d.printResult(ctx, "%s runs on %s; the apps of %s keep the %s of %s", before.App, before.Target, before.Project,
		before.Engine.Variable(), before.OwnURLFile)
	return cmp.Or(err, printErr)
}

// finish gives the project's workers the database, and takes a backup.
func (d *dbCommand) finish(ctx context.Context, before api.DatabaseResult, reloads bool) error {
	variable := before.Engine.Variable()
	for _, other := range d.all {
		isGone := other.State == api.DatabaseDown || other.State == api.DatabaseLost
		if isGone &&
			other.Project == before.Project &&
			other.Engine != before.Engine &&
			before.State != api.DatabaseIncomplete {
			reloads = false // they would fail without it
			d.c.say("%s is %s too; next: %s", other.App, other.State, api.FormatDatabaseCommand("restore", other.DatabaseID))
		}
	}
	for _, app := range d.folder.Apps {
		if app.SetsVariable(variable) {
			d.c.say("%s keeps its own %s; to switch: meshnode change %s -secret-env %[2]s-", app.Name, variable, api.ShellQuote(app.Name))
		}
	}
	if reloads {
		d.reloadUsers(ctx, d.c, d.Client, d.folder.Apps, before.Engine)
	}
	err := d.BackUp(ctx, before.DatabaseID)
	printErr := d.printResult(ctx, "%s runs on %s; the project %s has it as %s", before.App, before.Target, before.Project, variable)
	return cmp.Or(err, printErr)
}

// reloadUsers gives the URL of a new database to the apps that have none of their own.
func (f *changeFlags) reloadUsers(ctx context.Context, c *console, client *api.Client, apps []spec.App, engine spec.Engine) {
	var users []string
	for _, app := range apps {
		if !app.SetsVariable(engine.Variable()) &&
			!app.Stopped &&
			!app.Restart.Off &&
			!app.IsFileServer() {
			users = append(users, app.Name)
		}
	}
	aside := *c
	aside.out = c.errs // standard output is for the result
	runner := f.newRunner(ctx, &aside, client, wording{})
	runner.ApplyEach(ctx, users, rollout.Operation{Send: func(ctx context.Context, client *api.Client, name string) (api.Change, error) {
		return api.Ask(ctx, client, api.OpReload, api.ReloadRequest{}, name)
	}})
	if !runner.Succeeded() {
		c.say("warning: not all apps run with the database yet; if they need their migration: meshnode deploy")
	}
}

func (d *dbCommand) upgrade(ctx context.Context) error {
	d.request.Engine = spec.Postgres
	found, err := d.requireDatabase(ctx)
	switch {
	case err != nil:
		return err
	case found.Replication != nil:
		return api.Errorf(api.CodeConflict, "first run: meshnode db replicate postgres -undo", "replicas cannot change their major version")
	case !d.yes && (!d.c.typed || !d.c.confirm(fmt.Sprintf("Stop PostgreSQL on %s while its data is copied?", found.Node))):
		d.c.say("meshnode: nothing was changed; to stop PostgreSQL on %s while its data is copied, add -yes", found.Node)
		return quiet{exitRefused}
	}
	err = d.Upgrade(ctx, found.Node, slices.DeleteFunc(d.all, func(one api.Database) bool {
		return one.Engine != spec.Postgres || one.Node != found.Node || one.State == api.DatabaseIncomplete
	}))
	if err != nil {
		return err
	}
	return d.printResult(ctx, "PostgreSQL on %s has the newest version of its system", found.Node)
}

// backUpProject backs up the databases that the flags and arguments name.
func (d *dbCommand) backUpProject(ctx context.Context) error {
	id := d.request.DatabaseID
	if d.project != "" || d.stage != "" {
		found, err := d.requireDatabase(ctx)
		if err != nil {
			return err
		}
		id.Project = found.Project
	}
	_, err := d.Run(ctx, api.DatabaseBackUpProject, api.DatabaseRequest{DatabaseID: id}, nil, nil)
	return err
}

func (d *dbCommand) backUp(ctx context.Context) error {
	status, err := api.Ask(ctx, d.Client, api.OpStatus, api.None{})
	if err == nil &&
		len(d.all) == 0 &&
		(status.Settings[spec.SettingBackupBucket] == "" || len(status.Apps) == 0) {
		return api.Errorf(api.CodeNotFound, "see: meshnode help db", "there is nothing to back up")
	}
	if err == nil {
		err = d.backUpProject(ctx)
	}
	if err != nil {
		return err
	}
	return d.printResult(ctx, "the backups are complete")
}

func (d *dbCommand) delete(ctx context.Context) error {
	i := slices.IndexFunc(d.all, func(one api.Database) bool { return one.App == d.arg || hasCopy(one.Former, d.arg) })
	if i < 0 {
		return api.Errorf(api.CodeNotFound, "see: meshnode db list", "give the full name of a database, or of a former one")
	}
	former, what := "", "with its former databases and the backups on the servers"
	if d.all[i].App != d.arg {
		former, what = d.arg, "a former database of "+d.all[i].App
	}
	status, _ := api.Ask(ctx, d.Client, api.OpStatus, api.None{}) // the deletion reports an unreachable node
	users := appsOfProject(status, d.all[i].Project)
	if former == "" && len(users) > 0 {
		d.c.say("warning: it is the database of %s", strings.Join(users, ", "))
	}
	if d.confirmed == "" && d.c.typed {
		fmt.Fprint(d.c.errs, screen.Text(fmt.Sprintf("This deletes %s, %s. Type its name: ", d.arg, what)))
		d.confirmed, _ = bufio.NewReader(d.c.in).ReadString('\n') // a part of the name is a no
	}
	if strings.TrimSpace(d.confirmed) != d.arg {
		d.c.say("meshnode: nothing was changed; to delete %s, %s, add -confirm %s", d.arg, what, api.ShellQuote(d.arg))
		return quiet{exitRefused}
	}
	err := d.Delete(ctx, d.all[i], former)
	if err != nil {
		return err
	}
	return d.printResult(ctx, "%s is deleted", d.arg)
}
