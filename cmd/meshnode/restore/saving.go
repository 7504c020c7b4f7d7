package restore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"meshnode/cmd/meshnode/database"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/backup"
	"meshnode/store/spec"
)

// Saving writes a snapshot. By default it is complete and encrypted.
type Saving struct {
	Client           *api.Client
	Progress         io.Writer // of the dumps
	IsPlain          bool
	WithoutAppData   bool
	WithoutDatabases bool
}

// Save streams the snapshot to dst. After an error, what dst has got is cut short, and no restore accepts it.
func (s Saving) Save(ctx context.Context, dst io.Writer) (Content, error) {
	if s.IsPlain {
		return s.writeArchive(ctx, dst)
	}
	plain, err := encrypt(ctx, s.Client, dst)
	if err != nil {
		return Content{}, err
	}
	content, err := s.writeArchive(ctx, plain)
	if err != nil {
		return content, err
	}
	return content, plain.Close()
}

// writeArchive takes the dumps first, so that each upload that a row names is in the snapshot too.
func (s Saving) writeArchive(ctx context.Context, dst io.Writer) (content Content, _ error) {
	w := backup.NewWriter(dst)
	listed, err := s.addDumps(ctx, w)
	if err != nil {
		return content, err
	}
	transfer := api.Transfer{Query: "shared", Read: func(src io.Reader) (err error) {
		content, err = scanSnapshot(src, w.Add)
		if err != nil {
			return fmt.Errorf("nothing is saved: %w", err)
		}
		return nil
	}}
	if s.WithoutAppData {
		transfer.Query = ""
	}
	err = s.Client.Transfer(ctx, api.OpBackup, transfer)
	if err != nil {
		return content, err
	}
	content.Dumps = w.Summary.Dumps
	content.Missing = slices.Concat(content.Missing, w.Summary.Missing, s.listUnlisted(content.State, listed))
	w.Summary = content.Summary
	return content, w.Close()
}

// addDumps goes on after a database that fails, since the rest is still worth having. It returns all that the cluster has listed.
func (s Saving) addDumps(ctx context.Context, w *backup.Writer) ([]api.Database, error) {
	if s.WithoutDatabases {
		return nil, nil
	}
	all, err := api.Ask(ctx, s.Client, api.OpDatabases, api.None{})
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(d api.Database) bool { return d.Preview != "" })
	for _, d := range all {
		if d.State == api.DatabaseIncomplete { // it never had data
			continue
		}
		err = s.addDump(ctx, w, d)
		if err != nil {
			w.AddMissing(fmt.Sprintf("a new dump of %s: %v", d.App, err))
		}
	}
	return all, ctx.Err()
}

// addDump takes the last backup of a database that does not answer. That is better than none, but still an error.
func (s Saving) addDump(ctx context.Context, w *backup.Writer, d api.Database) error {
	command := database.Command{Client: s.Client, Progress: s.Progress}
	request := api.DatabaseRequest{DatabaseID: d.DatabaseID}
	var outdated error
	if d.State != api.DatabaseUp {
		backups := d.ListBackups()
		if len(backups) == 0 {
			return errors.New("it is " + d.State)
		}
		request.Copy = backups[0].Name
		outdated = fmt.Errorf("it is %s, so its backup of %s is saved", d.State, backups[0].Time.Format(time.RFC3339))
	}
	err := w.AddDump(backup.Dump{DatabaseID: d.DatabaseID, App: d.App}, func(to io.Writer) error {
		_, err := command.Run(ctx, api.DatabaseDump, request, nil, to)
		return err
	})
	if err != nil {
		return err
	}
	return outdated
}

// listUnlisted names the databases that were created after the dumps began, or whose records cannot be read.
func (s Saving) listUnlisted(saved *spec.Cluster, listed []api.Database) (missing []string) {
	if s.WithoutDatabases {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(saved.Secrets)) {
		id, isDatabase := spec.ParseDatabaseID(name)
		if isDatabase && !slices.ContainsFunc(listed, func(d api.Database) bool { return d.DatabaseID == id }) {
			missing = append(missing, fmt.Sprintf("a dump of the %s database of %s; save again", id.Engine, id.Project))
		}
	}
	return missing
}
