package cli

import (
	"cmp"
	"context"
	"flag"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"

	"meshnode/cmd/meshnode/database"
	"meshnode/cmd/meshnode/deploy/release"
	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/servers"
	"meshnode/cmd/meshnode/servers/setup/dbsetup"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/config"
	"meshnode/store/spec"
)

func dbVerb() verb {
	return verb{
		name: "db", args: "<action> [postgres|redis]", brief: "give a project a database, with backups",
		more: []string{
			"create           install it, and give the project's apps DATABASE_URL or REDIS_URL",
			"list             show all databases, their backups, and the moments that can be restored",
			"shell [-- args]  open psql or redis-cli on its server",
			"url              print the URL that the apps get",
			"dump <file>      save its content; - is standard output",
			"backup           back up all databases now, or those of -project, and off-site if",
			"                 backup_bucket is set",
			"restore <what>   load a dump, a snapshot, a backup or a former database, and switch to it.",
			"                 The data that it replaces is kept. latest is the last",
			"                 backup, and - is standard input.",
			"restore -at TIME take PostgreSQL back to any second of the last seven days. With -stage,",
			"                 that stage gets the data, and production runs on.",
			"restore          with -on-node: move it. If it is down or lost: load its newest data.",
			"replicate        keep PostgreSQL and each Redis of production on three servers, with",
			"                 automatic failover; with redis, only the project's. Repeat it",
			"                 to repair or replace one of the servers.",
			"upgrade          bring PostgreSQL to the newest major version of its server's system",
			"delete <name>    remove a former database, or a database with its backups",
			"",
			"For an app that wants other variables: -env 'DB_PORT=${DATABASE_PORT}'. There are URL, HOST,",
			"PORT, USER, PASSWORD and NAME, also with REDIS_.",
			"The project is that of the current folder. Installing needs SSH logins, or root on the server.",
		},
		examples: []string{"meshnode db create postgres", "meshnode db create redis -stage staging", "meshnode db dump ~/shop.dump",
			"meshnode db restore ~/shop.dump", "meshnode db restore -at 14:59 -stage rescue", "meshnode db restore -on-node web-2"},
		declare: func(fs *flag.FlagSet) action {
			d := &dbCommand{changeFlags: &changeFlags{target: declareTarget(fs), wait: defaultWait, parallel: defaultParallel}}
			fs.StringVar(&d.project, "project", "", "`name` the project, instead of that of the current folder")
			fs.Func("stage", "`name` a stage of the project, like staging", func(name string) error {
				d.stage = name
				return appfile.ValidateStage(name)
			})
			fs.StringVar(&d.request.Node, "on-node", "", "`name` the server for the data; with replicate, up to three with commas")
			fs.IntVar(&d.Connections, "connections", 0, "`n` with create: restart the instance with this limit")
			fs.StringVar(&d.request.Copy, "backup", "", "`name` with dump: save this backup or former database instead")
			fs.StringVar(&d.extension, "extension", "", "`name` with create: install this extension of PostgreSQL, and add it")
			fs.Var(&d.at, "at", "`time` with restore and dump: the data as it was then, like 14:59 or '10m ago'")
			fs.BoolVar(&d.isReadOnly, "read-only", false, "with url and shell: a login that sees all and changes nothing")
			fs.BoolVar(&d.isDryRun, "dry-run", false, "with restore: only try the dump in a scratch instance")
			fs.BoolVar(&d.listsOffSite, "off-site", false, "with list: show the backups in the bucket")
			fs.StringVar(&d.request.Bucket, "bucket", "", "`url` with list, dump and restore: another bucket than backup_bucket")
			fs.StringVar(&d.keyFile, "key-file", "", "`file` with dump and restore: the cluster key of an older backup or snapshot")
			fs.StringVar(&d.confirmed, "confirm", "", "`name` with delete: the name once more, instead of typing it")
			fs.BoolVar(&d.yes, "yes", false, "with restore and upgrade: do not ask for confirmation")
			fs.BoolVar(&d.opensFirewall, "open-firewall", false, "with replicate: open the needed ports in ufw or firewalld")
			fs.BoolVar(&d.undoes, "undo", false, "with replicate: return to one server")
			fs.BoolVar(&d.Force, "force", false, "continue despite a problem whose message suggests -force")
			return d.dispatch
		},
	}
}

type dbCommand struct {
	*changeFlags
	database.Command
	project, stage, confirmed  string
	extension, keyFile         string
	yes, undoes, opensFirewall bool
	isDryRun, listsOffSite     bool
	isReadOnly                 bool
	at                         momentFlag

	c       *console
	request api.DatabaseRequest
	arg     string   // a file or a name
	after   []string // for the shell
	all     []api.Database
	folder  release.FolderProject
}

func (d *dbCommand) dispatch(ctx context.Context, c *console, in input) error {
	actions := map[string]func(context.Context) error{"create": d.create, "list": d.list, "shell": d.openShell, "url": d.printURL,
		"dump": d.dump, "backup": d.backUp, "restore": d.restore, "delete": d.delete, "replicate": d.replicate, "upgrade": d.upgrade}
	name, args := cmp.Or(cmp.Or(in.args...), "list"), in.args[min(len(in.args), 1):]
	err := config.OneOf(name, slices.Sorted(maps.Keys(actions)))
	if err != nil {
		return &usageError{err: err}
	}
	engines := map[string]spec.Engine{"postgres": spec.Postgres, "postgresql": spec.Postgres, "pg": spec.Postgres, "redis": spec.Redis,
		"valkey": spec.Redis}
	d.request.Engine = engines[strings.ToLower(cmp.Or(args...))]
	if d.request.Engine != "" {
		args = args[1:]
	}
	d.c, d.arg, d.after = c, cmp.Or(args...), in.after
	err = cmp.Or(d.checkArguments(name, args), d.checkFlags(name))
	if err != nil {
		return err
	}
	d.request.FormerKey, err = readFormerKey(c, d.keyFile)
	if err != nil {
		return err
	}
	return d.with(c, func(client *api.Client) error {
		defer d.connectDatabases(ctx, c, client, &d.Command)()
		d.all, err = d.List(ctx)
		if err != nil {
			return err
		}
		return actions[name](ctx)
	})
}

func (d *dbCommand) checkArguments(action string, args []string) error {
	takesOne := action == "dump" || action == "restore" || action == "delete"
	switch {
	case action == "create" && d.request.Engine == "":
		return usagef("choose postgres or redis; for other databases, see connect in: meshnode help start")
	case action == "upgrade" && d.request.Engine == spec.Redis:
		return usagef("Redis follows its package by itself")
	case len(args) > 1 || (len(args) > 0 && !takesOne):
		return usagef("%q is one argument too many; a project is named with -project", args[len(args)-1])
	case len(args) == 1 && d.arg == "", len(d.after) > 0 && action != "shell":
		return usagef("an argument is empty, or follows --")
	}
	return nil
}

func (d *dbCommand) checkFlags(action string) error {
	const fewest, most = 20, 50000
	switch {
	case action != "replicate" && (d.undoes || d.opensFirewall):
		return usagef("-undo and -open-firewall are for replicate")
	case d.isReadOnly && action != "url" && action != "shell":
		return usagef("-read-only is for url and shell")
	case !d.at.IsZero() && action != "restore" && action != "dump":
		return usagef("-at is for restore and dump")
	case !d.at.IsZero() &&
		(d.request.Copy != "" || (action == "restore" && d.arg != "")):
		return usagef("give -at or a backup, not both; a time with a blank needs quotes")
	case !d.at.IsZero() && d.request.Engine == spec.Redis:
		return usagef("only PostgreSQL can be restored to a moment; for the backups of Redis, see: meshnode db list")
	case d.isDryRun &&
		(action != "restore" || (d.arg == "" && d.at.IsZero())):
		return usagef("-dry-run is for restore, with a file, a backup or -at")
	case d.listsOffSite && action != "list":
		return usagef("-off-site is for list")
	case (d.request.Bucket != "" || d.keyFile != "") &&
		action != "list" &&
		action != "dump" &&
		action != "restore":
		return usagef("-bucket and -key-file are for list, dump and restore")
	case d.extension != "" &&
		(action != "create" || d.request.Engine != spec.Postgres || !spec.IsExtensionName(d.extension)):
		return usagef("-extension is for create postgres, with one name as in CREATE EXTENSION")
	case d.Connections != 0 &&
		(action != "create" || d.Connections < fewest || d.Connections > most):
		return usagef("-connections is for create, with a number from %d to %d", fewest, most)
	case d.request.Copy != "" && action != "dump":
		return usagef("-backup is for dump; to load a backup: meshnode db restore %s", api.ShellQuote(d.request.Copy))
	case d.json &&
		(action == "shell" || (action == "dump" && d.arg == "-")):
		return usagef("this prints the database's own output, so leave out -json")
	}
	return nil
}

// progressWriter shows the lines of a node as text.
type progressWriter struct{ c *console }

func (w progressWriter) Write(line []byte) (int, error) {
	w.c.say("%s", strings.TrimSuffix(string(line), "\n"))
	return len(line), nil
}

// connectDatabases completes the command, which logs in as root only if it must. The result ends those logins.
func (t *target) connectDatabases(ctx context.Context, c *console, client *api.Client, command *database.Command) (logOut func()) {
	var cluster *servers.Cluster
	command.Client, command.Progress = client, progressWriter{c}
	command.Installers = sync.OnceValues(func() (database.Installers, error) {
		saved, err := t.resolveContext(c)
		if err != nil ||
			saved == nil ||
			!saved.UsesSSH() ||
			saved.name == "" {
			return c.listLocalInstaller(ctx, client), err
		}
		cluster, err = c.openServers(ctx, saved.name, nil)
		if err != nil {
			return nil, err
		}
		return cluster.ListInstallers()
	})
	return func() {
		if cluster != nil {
			cluster.Close()
		}
	}
}

func (c *console) listLocalInstaller(ctx context.Context, client *api.Client) database.Installers {
	id, err := api.Ask(ctx, client, api.OpIdentify, api.None{})
	if err != nil || c.boot.user != "root" || release.IsRemote(ctx, client) {
		return nil
	}
	return database.Installers{id.Node: func(ctx context.Context, in dbsetup.Instance) error {
		_, err := c.describeMachine().SetUpDatabase(context.WithoutCancel(ctx), in) // an interrupted apt needs repair by hand
		return err
	}}
}

// findDatabase completes the request. It returns the zero value if the project has no such database.
func (d *dbCommand) findDatabase(ctx context.Context) (_ api.Database, err error) {
	d.folder, err = release.FindProject(ctx, d.c.newCaller(d.Client), d.project, d.stage)
	if err != nil {
		return api.Database{}, err
	}
	d.request.Project, d.request.Source = d.folder.Name, d.folder.NewSource
	for _, e := range spec.Engines() {
		i := slices.IndexFunc(d.all, func(one api.Database) bool { return one.Project == d.folder.Name && one.Engine == e })
		if i >= 0 && cmp.Or(d.request.Engine, e) == e {
			d.request.Engine = e
			return d.all[i], nil
		}
	}
	d.request.Engine = cmp.Or(d.request.Engine, spec.Postgres)
	return api.Database{}, nil
}

func (d *dbCommand) requireDatabase(ctx context.Context) (api.Database, error) {
	found, err := d.findDatabase(ctx)
	if err == nil && (found.Name == "" || found.State == api.DatabaseIncomplete) {
		err = d.noDatabaseError()
	}
	return found, err
}

func (d *dbCommand) noDatabaseError() error {
	return api.Errorf(api.CodeNotFound, "see: meshnode db list", "the project %s has no %s database", d.request.Project, d.request.Engine)
}

func (d *dbCommand) openShell(ctx context.Context) error {
	found, err := d.requireDatabase(ctx)
	if err != nil {
		return err
	}
	command := found.ShellCommand()
	if d.isReadOnly {
		command = found.ReaderShellCommand()
		_, err = d.Run(ctx, api.DatabaseAdmitReader, d.request, nil, nil)
	}
	if err != nil {
		return err
	}
	var request api.ExecRequest
	if found.Replication != nil {
		request.Node = cmp.Or(found.Replication.Primary, found.Node)
	}
	for _, word := range append(command, d.after...) {
		request.Command = append(request.Command, []byte(word))
	}
	return execInApp(ctx, d.c, d.Client, found.App, request)
}

func (d *dbCommand) printURL(ctx context.Context) error {
	_, err := d.requireDatabase(ctx)
	if err != nil {
		return err
	}
	action := api.DatabaseURL
	if d.isReadOnly {
		action = api.DatabaseAdmitReader
	}
	result, err := d.Run(ctx, action, d.request, nil, nil)
	if d.isReadOnly {
		result = result.AsReader()
	}
	switch {
	case err != nil:
		return err
	case d.json:
		return d.c.printJSON(result.URL())
	}
	return d.c.print("%s", result.URL())
}

func (d *dbCommand) dump(ctx context.Context) error {
	found, err := d.requireDatabase(ctx)
	if err == nil && !d.at.IsZero() {
		_, err = d.findMoment(ctx)
	}
	var out countingWriter
	write := func(to io.Writer) error {
		out.dst = to
		_, err := d.Run(ctx, api.DatabaseDump, d.request, nil, &out)
		return err
	}
	switch toStdout := cmp.Or(d.arg, "-") == "-"; {
	case err != nil:
		return err
	case toStdout && d.c.width > 0:
		return usagef("name a file: meshnode db dump ~/%s", api.ShellQuote(found.App+".dump"))
	case toStdout:
		return write(d.c.out)
	case stat.MayExist(d.c.path(d.arg)) && !d.Force:
		return fileExistsError(d.arg)
	}
	err = writeSnapshot(d.c.path(d.arg), d.Force, write)
	if err != nil {
		return err
	}
	if d.folder.Dir != "" && appfile.IsWithin(d.folder.Dir, d.c.path(d.arg)) {
		d.c.say("warning: move %s out of the project's folder, or the next deploy may upload it", d.arg)
	}
	return d.printResult(ctx, "%s: a dump of %s, %s", d.arg, found.App, layout.HumanBytes(uint64(out.bytes)))
}
