package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/database"
	"meshnode/cmd/meshnode/deploy/release"
	"meshnode/cmd/meshnode/restore"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// setBucket has its own operation, so that the bucket's secret does not reach the audit log.
func setBucket(ctx context.Context, c *console, client *api.Client, values map[string]string) error {
	address, isGiven := values[spec.SettingBackupBucket]
	delete(values, spec.SettingBackupBucket)
	if !isGiven || address == spec.Masked {
		return nil
	}
	command := database.Command{Client: client, Progress: progressWriter{c}}
	_, err := command.Run(ctx, api.BucketSet, api.DatabaseRequest{Bucket: address}, nil, nil)
	if err == nil && address != "" {
		c.say("the bucket works, and gets a backup each night and the changes in between; for the first now: meshnode db backup")
	}
	return err
}

// resumeOffSite prefers the URL of the command line, since the saved one may have a key that was revoked after the disaster.
func (s *snapshotFlags) resumeOffSite(ctx context.Context, plan *restore.Plan) (err error) {
	switch {
	case !plan.ResumesOffSite():
	case s.offSite.Bucket != "":
		_, err = s.databases.Run(ctx, api.BucketSet, api.DatabaseRequest{Bucket: s.offSite.Bucket}, nil, nil)
	default:
		err = plan.RestoreBucket(ctx, s.databases.Client)
	}
	if err != nil {
		return fmt.Errorf("the off-site backups are missing; unless this is a rehearsal, run: meshnode set backup_bucket=URL (%s)",
			err.Error())
	}
	return nil
}

// recoverDatabases brings back the lost databases whose records a snapshot has brought, now or in an interrupted restore.
func (s *snapshotFlags) recoverDatabases(ctx context.Context, c *console, snapshot *restore.Snapshot) (err error) {
	saved := snapshot.State
	if !saved.HasDatabases() {
		return nil
	}
	all, err := s.databases.List(ctx)
	if err != nil {
		return err
	}
	for _, d := range all {
		var failure error
		dump := snapshot.OpenDump(d.DatabaseID)
		switch was := saved.Apps.Get(d.App); {
		case d.IsForeign:
			failure = s.databases.Recover(ctx, d, s.offSite, dump, !s.lastSetTime.IsZero())
		case !was.IsDatabase(), d.State == api.DatabaseIncomplete:
		case d.State != api.DatabaseUp && dump != nil:
			failure = fmt.Errorf("it is %s; to load the saved data: %s %s", d.State, api.FormatDatabaseCommand("restore", d.DatabaseID),
				snapshot.Arguments)
		case d.State != api.DatabaseUp:
			failure = errors.New("it is " + d.State + "; see: meshnode help db")
		case s.offSite.Bucket != "" && !slices.Contains(was.Listen, fmt.Sprint("127.0.0.1:", d.Port)):
			failure = fmt.Errorf("this cluster has made another of that name; to switch to the saved data, and keep the present: "+
				"%s -bucket URL %s", api.FormatDatabaseCommand("restore", d.DatabaseID), s.nameDump(was))
		case dump != nil:
			c.say("%s keeps its present data; to switch to the saved: %s %s", d.App, api.FormatDatabaseCommand("restore", d.DatabaseID),
				snapshot.Arguments)
		default:
			c.say("%s keeps its present data", d.App)
		}
		if failure != nil {
			err = errors.Join(err, fmt.Errorf("the database %s is missing: %s", d.App, failure.Error()))
		}
	}
	for _, was := range saved.Apps.All() {
		id, isDatabase := spec.ParseDatabaseID(was.Env[spec.DatabaseMark])
		if !isDatabase || slices.ContainsFunc(all,
			func(d api.Database) bool { return d.DatabaseID == id && d.State != api.DatabaseIncomplete }) {
			continue
		}
		failure := s.recoverDeleted(ctx, c, id, was, snapshot.OpenDump(id))
		if failure != nil {
			err = errors.Join(err, fmt.Errorf("the database %s is missing: %s", was.Name, failure.Error()))
		}
	}
	return err
}

// nameDump returns the object of a database in the fetched backup, from the service that the snapshot has for it.
func (s *snapshotFlags) nameDump(service spec.App) string {
	name := cmp.Or(service.Env["PGDATABASE"], strings.TrimPrefix(service.Env[spec.DatabaseUnit], "meshnode-redis-"))
	return api.FormatDumpObject(s.offSite.Copy, name)
}

// recoverDeleted makes a database anew, so its apps need the new URL.
func (s *snapshotFlags) recoverDeleted(ctx context.Context, c *console, id spec.DatabaseID, service spec.App, dump io.Reader) (err error) {
	request, client := s.offSite, s.databases.Client
	request.DatabaseID, request.Copy = id, s.nameDump(service)
	switch {
	case dump != nil:
		_, err = s.databases.Restore(ctx, api.DatabaseRequest{DatabaseID: id}, dump)
	case request.Bucket != "":
		err = s.databases.RestoreCopy(ctx, request)
	default:
		err = fmt.Errorf("the snapshot has no dump; load one: %s FILE", api.FormatDatabaseCommand("restore", id))
	}
	if err != nil {
		return err
	}
	project, err := release.FindProject(ctx, c.newCaller(client), id.Project, "")
	if err != nil {
		return err
	}
	s.reloadUsers(ctx, c, client, project.Apps, id.Engine)
	return s.databases.BackUp(ctx, id)
}
