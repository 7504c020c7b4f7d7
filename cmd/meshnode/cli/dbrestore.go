package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/release"
	"meshnode/cmd/meshnode/restore"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

const latestBackup = "latest"

// openDump returns nil if the argument names no file. A dump tells its own engine.
func (d *dbCommand) openDump(ctx context.Context) (dump io.Reader, closeFile func() error, err error) {
	dump, closeFile = d.c.in, func() error { return nil }
	path := d.c.path(d.arg)
	switch isSnapshot, _ := restore.Identify(path); {
	case d.arg == "-":
	case d.arg == "" || d.arg == latestBackup || !stat.MayExist(path):
		return nil, closeFile, nil
	case isSnapshot:
		snapshot, err := openSnapshot(ctx, d.Client, path, d.request.FormerKey)
		if err != nil {
			return nil, closeFile, err
		}
		dump, err = d.findSavedDump(ctx, snapshot)
		return dump, snapshot.Close, err
	case stat.Exists(filepath.Join(path, "toc.dat")):
		return nil, closeFile, fmt.Errorf("%s is a dump in directory format; run: pg_restore -f - %s | meshnode db restore -yes -", d.arg,
			api.ShellQuote(d.arg))
	default:
		file, err := os.Open(path)
		if err != nil {
			return nil, closeFile, err
		}
		dump, closeFile = file, file.Close
	}
	in := bufio.NewReader(dump)
	magic, _ := in.Peek(len("VALKEY"))
	if len(magic) == 0 {
		return nil, closeFile, fmt.Errorf("%s is empty, or no file; give what pg_dump -Fc or redis-cli --rdb writes", d.arg)
	}
	if strings.HasPrefix(string(magic), "REDIS") || string(magic) == "VALKEY" || strings.HasSuffix(d.arg, ".rdb.gz") {
		d.request.Engine = cmp.Or(d.request.Engine, spec.Redis)
	}
	d.request.Engine = cmp.Or(d.request.Engine, spec.Postgres)
	return in, closeFile, nil
}

// findSavedDump returns a snapshot's dump of the project's database.
func (d *dbCommand) findSavedDump(ctx context.Context, snapshot *restore.Snapshot) (io.Reader, error) {
	_, err := d.findDatabase(ctx)
	if err != nil {
		return nil, err
	}
	dump := snapshot.OpenDump(d.request.DatabaseID)
	if dump == nil {
		return nil, api.Errorf(api.CodeNotFound, "see: meshnode snapshot inspect "+snapshot.Arguments,
			"%s has no dump of the %s database of %s", d.arg, d.request.Engine, d.request.Project)
	}
	return dump, nil
}

func hasCopy(copies []api.DatabaseCopy, name string) bool {
	return slices.ContainsFunc(copies, func(c api.DatabaseCopy) bool { return c.Name == name })
}

// chooseCopy returns "" for a move.
func (d *dbCommand) chooseCopy(found api.Database) (string, error) {
	switch isNamed := d.arg != "" && d.arg != latestBackup; {
	case isNamed && (hasCopy(slices.Concat(found.ListBackups(), found.Former), d.arg) || strings.HasPrefix(d.arg, api.SetPrefix)):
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
		return "", usagef("%s does not answer, so it cannot move; to load its newest copy there instead, add: latest", found.App)
	case len(found.ListBackups()) == 0:
		return "", api.Errorf(api.CodeNotFound, "name a file with a dump", "%s has no backup", found.App)
	}
	return found.ListBackups()[0].Name, nil
}

// findMoment completes the request with -at, once the archive is known to have that moment. It returns the moment in words.
func (d *dbCommand) findMoment(ctx context.Context) (string, error) {
	d.request.Copy, d.request.At = api.ArchiveCopy, d.at.Time
	d.c.say("the moment is %s", describeMoment(d.at.Time))
	subject, err := d.Run(ctx, api.DatabaseFindMoment, d.request, nil, nil)
	return subject.App + " as it was at " + formatMoment(d.at.Time), err
}

// chooseMoment is findMoment for a restore. A stage gets production's data, unless only the stage has a PostgreSQL.
func (d *dbCommand) chooseMoment(ctx context.Context) (string, error) {
	if d.stage == "" {
		return d.findMoment(ctx)
	}
	production, err := release.FindProject(ctx, d.c.newCaller(d.Client), d.project, "")
	if err != nil {
		return "", err
	}
	id := spec.DatabaseID{Project: production.Name, Engine: spec.Postgres}
	if slices.ContainsFunc(d.all, func(one api.Database) bool { return one.DatabaseID == id }) {
		d.request.Of = production.Name
	}
	return d.findMoment(ctx)
}

// chooseSource completes the request, and returns what it loads in words. That is "" for a move.
func (d *dbCommand) chooseSource(ctx context.Context, found api.Database, hasDump bool) (what string, err error) {
	if hasDump {
		return d.arg, nil
	}
	if !d.at.IsZero() {
		return d.chooseMoment(ctx)
	}
	isGone := found.State == api.DatabaseDown || found.State == api.DatabaseLost
	d.request.Copy, err = d.chooseCopy(found)
	wantsNewest := d.arg == "" || d.arg == latestBackup
	_, isMisused := errors.AsType[*usageError](err)
	if !isGone || !wantsNewest || isMisused {
		return d.request.Copy, err
	}
	d.request.At = d.FindNewerMoment(ctx, found, d.request)
	if d.request.At.IsZero() {
		return d.request.Copy, err
	}
	return "its archive, up to " + describeMoment(d.request.At.Local()), nil
}

func (d *dbCommand) restore(ctx context.Context) error {
	if !d.at.IsZero() {
		d.request.Engine = spec.Postgres
	}
	dump, closeFile, err := d.openDump(ctx)
	defer func() { _ = closeFile() }() // it was only read
	if err != nil {
		return err
	}
	found, err := d.findDatabase(ctx)
	var what string
	if err == nil {
		what, err = d.chooseSource(ctx, found, dump != nil)
	}
	if err == nil && d.isDryRun {
		return d.tryRestore(ctx, dump)
	}
	if found.Name == "" { // it will be created
		err = cmp.Or(err, d.Client.CheckVersion(ctx))
	}
	hasData := found.State == api.DatabaseUp || found.State == api.DatabaseDown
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
	if dump == nil && what != "" {
		d.c.say("restoring %s from %s", cmp.Or(found.App, d.request.Project), what)
	}
	before, err := d.Restore(ctx, d.request, dump)
	if err != nil && hasCopy(found.Unproven, d.request.Copy) && len(found.Backups) > 0 {
		d.c.say("that backup is unproven; for the last proven one: %s %s", api.FormatDatabaseCommand("restore", found.DatabaseID),
			found.Backups[0].Name)
	}
	if err != nil {
		return err
	}
	if before.OwnURLFile != "" { // only a dump that was confirmed above has the apps' data
		return d.finishBesideOwnURL(ctx, before, dump != nil &&
			(hasData || d.yes || d.Force))
	}
	return d.finish(ctx, before, before.State != api.DatabaseUp || len(before.ListBackups()) == 0)
}

func (d *dbCommand) tryRestore(ctx context.Context, dump io.Reader) error {
	err := d.Try(ctx, d.request, dump)
	if err != nil {
		return err
	}
	return d.printResult(ctx, "the dump loads; nothing was changed")
}
