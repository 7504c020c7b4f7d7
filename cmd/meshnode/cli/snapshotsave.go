package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/restore"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
)

// saveResult is the result of snapshot save -json.
type saveResult struct {
	File    string                 `json:"file"`
	Cluster string                 `json:"cluster"`
	Index   uint64                 `json:"index"`
	Current bool                   `json:"current"`           // confirmed by a majority; false = the latest state that this server knows
	Bytes   int                    `json:"bytes"`             // size of the file
	Missing []string               `json:"missing,omitempty"` // what could not be saved
	Items   []restore.SnapshotItem `json:"items"`             // each app, secret, shared path and database
}

type countingWriter struct {
	dst   io.Writer
	bytes int
}

func (w *countingWriter) Write(b []byte) (int, error) {
	n, err := w.dst.Write(b)
	w.bytes += n
	return n, err
}

// saveSnapshot writes a snapshot to a file or, if path is empty, to standard output, unless that is a terminal (c.width > 0).
func (s *snapshotFlags) saveSnapshot(ctx context.Context, c *console, client *api.Client, path string) (err error) {
	var content restore.Content
	var out countingWriter
	saving := restore.Saving{Client: client, Progress: progressWriter{c}, IsPlain: s.isPlain, WithoutAppData: s.partial,
		WithoutDatabases: s.partial}
	write := func(dst io.Writer) (err error) {
		out.dst = dst
		content, err = saving.Save(ctx, &out)
		return err
	}
	switch {
	case path == "" && (s.json || c.width > 0):
		return usagef("to write a snapshot to standard output, redirect it to a pipe or file, and leave out -json")
	case path == "":
		err = write(c.out)
	case stat.MayExist(path) && !s.force: // fail before downloading
		return fileExistsError(path)
	case stat.MayExist(path):
		err = s.checkReplacement(ctx, client, path)
		if err != nil {
			return err
		}
		path, err = replaceSnapshot(path, write, func() bool { return len(content.Missing) == 0 })
	default:
		err = writeSnapshot(path, s.force, write)
	}
	if err != nil {
		return err
	}
	s.warnOfGaps(c, content)
	if s.json {
		err = c.printJSON(saveResult{File: path, Cluster: content.State.ID, Index: content.State.Index, Current: content.Current,
			Bytes:   out.bytes,
			Missing: content.Missing, Items: content.ListItems()})
	} else if path != "" {
		err = c.print("%s: the configuration of cluster %s at index %d%s, %d bytes", path, content.State.ID, content.State.Index,
			describeSnapshotFiles(content), out.bytes)
	}
	if err == nil && len(content.Missing) > 0 {
		return quiet{exitFailed}
	}
	return err
}

// replaceSnapshot overwrites path only with a complete snapshot, and otherwise writes path.incomplete. It returns the path written.
func replaceSnapshot(path string, write func(io.Writer) error, isComplete func() bool) (string, error) {
	partial := path + ".incomplete"
	if err := writeSnapshot(partial, true, write); err != nil || !isComplete() {
		return partial, err
	}
	return path, os.Rename(partial, path)
}

// checkReplacement keeps -force, which scripts pass each time, from putting a lesser snapshot in the place of a backup.
func (s *snapshotFlags) checkReplacement(ctx context.Context, client *api.Client, path string) error {
	const remedy = "name another file, or delete that one first"
	isSnapshot, isEncrypted := restore.Identify(path)
	if s.isPlain && isEncrypted {
		return api.Errorf(api.CodeConflict, remedy, "%s is encrypted, so a snapshot with -plain does not replace it", path)
	}
	if !s.partial || !isSnapshot {
		return nil
	}
	existing, err := openSnapshot(ctx, client, path, s.offSite.FormerKey)
	if err != nil {
		return api.Errorf(api.CodeConflict, remedy, "%s cannot be read and may have data, so -partial does not replace it", path)
	}
	defer existing.Close()
	if existing.HasData() {
		return api.Errorf(api.CodeConflict, remedy, "%s has the data of apps, so a snapshot with -partial does not replace it", path)
	}
	return nil
}

func (s *snapshotFlags) warnOfGaps(c *console, content restore.Content) {
	if !content.Current {
		c.say("warning: no majority is reachable; this is the configuration on %s, and there may be newer changes", content.Node)
	}
	for _, note := range content.Notes {
		c.say("warning: %s", note)
	}
	for _, p := range content.Paths {
		c.say("%s: %s on %s, %s", restore.ItemSaved, p, p.Node, layout.Plural(p.Files, "file"))
	}
	for _, dump := range content.Dumps {
		c.say("%s: the database %s, %s", restore.ItemSaved, dump.App, layout.HumanBytes(uint64(dump.Bytes)))
	}
	for _, gap := range content.Missing {
		c.say("meshnode: the snapshot lacks %s", gap)
	}
}

func describeSnapshotFiles(content restore.Content) (text string) {
	files := 0
	for _, folder := range content.Shared {
		files += folder.Files
	}
	if content.ReleaseBytes > 0 {
		text = ", the files of its releases"
	}
	if files > 0 {
		text += ", " + layout.Plural(files, "shared file")
	}
	if len(content.Dumps) > 0 {
		text += ", " + layout.Plural(len(content.Dumps), "database")
	}
	return text
}

func fileExistsError(path string) error {
	return api.Errorf(api.CodeConflict, "name another, or replace it with -force", "%s already exists", path)
}

// writeSnapshot writes the file atomically, synced to disk and readable only by its owner.
func writeSnapshot(path string, force bool, write func(io.Writer) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return fmt.Errorf("write %s: %w", path, cmp.Or(errors.Unwrap(err), err))
	}
	defer os.Remove(f.Name())
	switch err = cmp.Or(write(f), f.Sync(), f.Close()); {
	case err != nil:
		return err
	case force:
		err = os.Rename(f.Name(), path)
	default: // unlike a rename, a link never overwrites
		if err = os.Link(f.Name(), path); errors.Is(err, fs.ErrExist) {
			return fileExistsError(path)
		}
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, cmp.Or(errors.Unwrap(err), err))
	}
	return nil
}
