package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/database"
	"meshnode/cmd/meshnode/release"
	"meshnode/node/api"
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
		c.say("the bucket works, and gets a backup each night; for one now: meshnode db backup")
	}
	return err
}

// restoreFrom restores a file, or the snapshot and the databases in a bucket.
func (s *snapshotFlags) restoreFrom(ctx context.Context, c *console, client *api.Client, source string) (err error) {
	defer s.connectDatabases(ctx, c, client, &s.databases)()
	if !strings.Contains(source, "://") {
		return s.restoreSnapshot(ctx, c, client, c.path(source))
	}
	s.offSite.Bucket = source
	s.offSite.FormerKey, err = readFormerKey(c, s.formerKey)
	if err != nil {
		return err
	}
	file, err := os.CreateTemp("", "meshnode-*.snap")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	fetched, err := s.databases.Run(ctx, api.BucketFetch, s.offSite, nil, file)
	if err == nil {
		s.offSite.Copy, s.offSite.FormerKey = fetched.Name, cmp.Or(fetched.FormerKey, s.offSite.FormerKey)
		err = s.restoreSnapshot(ctx, c, client, file.Name())
	}
	status, _ := api.Ask(ctx, client, api.OpStatus, api.None{}) // in doubt, give the advice
	if err == nil && status.Settings[spec.SettingBackupBucket] == "" {
		c.say("unless this is a rehearsal, resume the off-site backups: meshnode set backup_bucket=URL")
	}
	return err
}

// recoverDatabases brings back the lost databases whose records a snapshot has brought, now or in an interrupted restore.
func (s *snapshotFlags) recoverDatabases(ctx context.Context, c *console, saved *spec.Cluster) (err error) {
	if !saved.HasDatabases() {
		return nil
	}
	all, err := s.databases.List(ctx)
	if err != nil {
		return err
	}
	for _, d := range all {
		var failure error
		switch was := saved.Apps.Get(d.App); {
		case d.IsForeign:
			failure = s.databases.Recover(ctx, d, s.offSite)
		case !was.IsDatabase(), d.State == api.DatabaseIncomplete:
		case d.State != api.DatabaseUp:
			failure = errors.New("it is " + d.State + "; see: meshnode help db")
		case s.offSite.Bucket != "" && !slices.Contains(was.Listen, fmt.Sprint("127.0.0.1:", d.Port)):
			failure = fmt.Errorf("this cluster has made another of that name; to switch to the saved data, and keep the present: "+
				"%s -bucket URL %s", api.FormatDatabaseCommand("restore", d.DatabaseID), s.nameDump(was))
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
		failure := s.recoverDeleted(ctx, c, id, was)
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
func (s *snapshotFlags) recoverDeleted(ctx context.Context, c *console, id spec.DatabaseID, service spec.App) error {
	if s.offSite.Bucket == "" {
		return fmt.Errorf("a snapshot in a file has no dump; load one: %s FILE", api.FormatDatabaseCommand("restore", id))
	}
	request, client := s.offSite, s.databases.Client
	request.DatabaseID, request.Copy = id, s.nameDump(service)
	err := s.databases.RestoreCopy(ctx, request)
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
