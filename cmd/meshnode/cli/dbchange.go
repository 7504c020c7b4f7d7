package cli

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/rollout"
	"meshnode/cmd/meshnode/screen"
	"meshnode/node/api"
	"meshnode/node/host/stat"
	"meshnode/store/spec"
)

const latestBackup = "latest"

func (d *dbCommand) create(ctx context.Context) error {
	found, err := d.findDatabase(ctx)
	err = cmp.Or(err, d.checkOwnURL(ctx, found))
	if err != nil {
		return err
	}
	before, err := d.Create(ctx, d.request)
	if err != nil {
		return err
	}
	return d.finish(ctx, before, len(before.Backups) == 0)
}

// checkOwnURL refuses a new variable that would hide the value in the project's .env file from its running apps.
func (d *dbCommand) checkOwnURL(ctx context.Context, found api.Database) error {
	if found.Name != "" || d.Force {
		return nil
	}
	variable := d.request.Engine.Variable()
	app, file := d.folder.FindOwnURL(ctx, d.Client, d.request.Engine)
	if file == "" {
		return nil
	}
	return api.Errorf(api.CodeConflict, "to switch it to the new database now, add -force; to keep its value, first: meshnode change "+
		api.ShellQuote(app)+" -secret-env "+variable+"=VALUE", "nothing was changed: %s takes its %s from %s", app, variable, file)
}

// finish gives the project's workers the database, and takes a backup.
func (d *dbCommand) finish(ctx context.Context, before api.DatabaseResult, reloads bool) error {
	variable := before.Engine.Variable()
	for _, other := range d.all {
		isGone := other.State == api.DatabaseDown || other.State == api.DatabaseLost
		if isGone && other.Project == before.Project && other.Engine != before.Engine && before.State != api.DatabaseIncomplete {
			reloads = false // they would fail without it
			d.c.say("%s is %s too; next: %s", other.App, other.State, api.FormatDatabaseCommand("restore", other.DatabaseID))
		}
	}
	var users []string
	for _, app := range d.folder.Apps {
		if app.SetsVariable(variable) {
			d.c.say("%s keeps its own %s; to switch: meshnode change %s -secret-env %[2]s-", app.Name, variable, api.ShellQuote(app.Name))
		} else if reloads && !app.Stopped && !app.Restart.Off && !app.IsFileServer() {
			users = append(users, app.Name)
		}
	}
	aside := *d.c
	aside.out = d.c.errs // standard output is for the result
	runner := d.newRunner(ctx, &aside, d.Client, wording{})
	runner.ApplyEach(ctx, users, rollout.Operation{Send: func(ctx context.Context, client *api.Client, name string) (api.Change, error) {
		return api.Ask(ctx, client, api.OpReload, api.ReloadRequest{}, name)
	}})
	if !runner.Succeeded() {
		d.c.say("warning: not all apps run with the database yet; if they need their migration: meshnode deploy")
	}
	err := d.BackUp(ctx, before.DatabaseID)
	printErr := d.printResult(ctx, "%s runs on %s; the project %s has it as %s", before.App, before.Target, before.Project, variable)
	return cmp.Or(err, printErr)
}

// openDump returns nil if the argument names no file. A dump tells its own engine.
func (d *dbCommand) openDump() (dump io.Reader, closeFile func() error, err error) {
	dump, closeFile = d.c.in, func() error { return nil }
	switch path := d.c.path(d.arg); {
	case d.arg == "-":
	case d.arg == "" || d.arg == latestBackup || !stat.MayExist(path):
		return nil, closeFile, nil
	default:
		file, err := os.Open(path)
		if err != nil {
			return nil, closeFile, err
		}
		dump, closeFile = file, file.Close
	}
	in := bufio.NewReader(dump)
	magic, _ := in.Peek(len("REDIS"))
	if len(magic) == 0 {
		return nil, closeFile, fmt.Errorf("%s is empty, or no file; give what pg_dump -Fc or redis-cli --rdb writes", d.arg)
	}
	if string(magic) == "REDIS" || strings.HasSuffix(d.arg, ".rdb.gz") {
		d.request.Engine = cmp.Or(d.request.Engine, spec.Redis)
	}
	d.request.Engine = cmp.Or(d.request.Engine, spec.Postgres)
	return in, closeFile, nil
}

func hasCopy(copies []api.DatabaseCopy, name string) bool {
	return slices.ContainsFunc(copies, func(c api.DatabaseCopy) bool { return c.Name == name })
}

// chooseCopy returns "" for a move.
func (d *dbCommand) chooseCopy(found api.Database) (string, error) {
	switch isNamed := d.arg != "" && d.arg != latestBackup; {
	case isNamed && hasCopy(slices.Concat(found.Backups, found.Former), d.arg):
		return d.arg, nil
	case isNamed:
		return "", api.Errorf(api.CodeNotFound, "see: meshnode db list", "%q is neither a file nor a backup of the %s database of %s",
			d.arg, d.request.Engine, d.request.Project)
	case found.Name == "":
		return "", d.noDatabaseError()
	case d.arg == "" && found.State == api.DatabaseUp && d.request.Node == "":
		return "", usagef("%s is up; name a file, a backup or latest, or move it with -on-node", found.App)
	case d.arg == "" && found.State == api.DatabaseUp:
		return "", nil
	case d.arg == "" && found.State == api.DatabaseDown && d.request.Node != "":
		return "", usagef("%s does not answer, so it cannot move; to load its last backup there instead, add: latest", found.App)
	case len(found.Backups) == 0:
		return "", api.Errorf(api.CodeNotFound, "name a file with a dump", "%s has no backup", found.App)
	}
	return found.Backups[0].Name, nil
}

func (d *dbCommand) restore(ctx context.Context) error {
	dump, closeFile, err := d.openDump()
	defer func() { _ = closeFile() }() // it was only read
	if err != nil {
		return err
	}
	found, err := d.findDatabase(ctx)
	if err == nil && dump == nil {
		d.request.Copy, err = d.chooseCopy(found)
	}
	err = cmp.Or(err, d.checkOwnURL(ctx, found))
	what, hasData := cmp.Or(d.request.Copy, d.arg), found.State == api.DatabaseUp || found.State == api.DatabaseDown
	switch {
	case err != nil:
		return err
	case what == "" && (found.Node == d.request.Node || found.Replication.Has(d.request.Node)):
		return d.printResult(ctx, "%s is on %s already", found.App, d.request.Node)
	case what == "" || !hasData || d.yes:
	case !d.c.typed || !d.c.confirm(fmt.Sprintf("Switch %s to %s? Its apps no longer see what was written since.", found.App, what)):
		d.c.say("meshnode: nothing was changed; to replace the data of %s with %s, add -yes", found.App, what)
		return quiet{exitRefused}
	}
	if d.request.Copy != "" {
		d.c.say("restoring %s from %s", found.App, what)
	}
	before, err := d.Restore(ctx, d.request, dump)
	if err != nil {
		return err
	}
	return d.finish(ctx, before, before.State != api.DatabaseUp || len(before.Backups) == 0)
}

func (d *dbCommand) backUp(ctx context.Context) error {
	status, err := api.Ask(ctx, d.Client, api.OpStatus, api.None{})
	if err == nil && len(d.all) == 0 && (status.Settings[spec.SettingBackupBucket] == "" || len(status.Apps) == 0) {
		return api.Errorf(api.CodeNotFound, "see: meshnode help db", "there is nothing to back up")
	}
	if err == nil {
		err = d.BackUp(ctx, spec.DatabaseID{})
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
