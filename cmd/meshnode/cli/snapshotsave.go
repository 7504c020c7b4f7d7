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

	"meshnode/cmd/meshnode/layout"
	"meshnode/cmd/meshnode/restore"
	"meshnode/node/api"
	"meshnode/node/host/stat"
	"meshnode/store/fsm"
)

// saved is the result of snapshot save -json.
type saved struct {
	File    string                 `json:"file"`
	Cluster string                 `json:"cluster"`
	Index   uint64                 `json:"index"`
	Current bool                   `json:"current"`           // a majority agreed on it; false = the last that this server knows of
	Bytes   int                    `json:"bytes"`             // size of the file
	Missing []string               `json:"missing,omitempty"` // what could not be saved
	Items   []restore.SnapshotItem `json:"items"`             // each app, secret and shared path
}

type countingWriter struct {
	to    io.Writer
	bytes int
}

func (w *countingWriter) Write(b []byte) (int, error) {
	n, err := w.to.Write(b)
	w.bytes += n
	return n, err
}

// save writes a snapshot to a file, or to standard output if path is empty.
func (s *snapshotFlags) save(ctx context.Context, c *console, client *api.Client, path string) (err error) {
	var content restore.Content
	var out countingWriter
	write := func(to io.Writer) (err error) {
		out.to = to
		content, err = s.download(ctx, client, &out)
		return err
	}
	switch {
	case path == "" && (s.json || c.width > 0):
		return usagef("a snapshot on standard output needs a pipe or a file there, and no -json")
	case path == "":
		err = write(c.out)
	case stat.MayExist(path) && !s.force: // the node is not asked in vain
		return errThere(path)
	case stat.MayExist(path):
		path, err = replaceSnapshot(path, write, func() bool { return len(content.Missing) == 0 })
	default:
		err = writeSnapshot(path, s.force, write)
	}
	if err != nil {
		return err
	}
	s.warnOfGaps(c, content)
	if s.json {
		err = c.printJSON(saved{File: path, Cluster: content.State.ID, Index: content.State.Index, Current: content.Current,
			Bytes:   out.bytes,
			Missing: content.Missing, Items: content.ListItems()})
	} else if path != "" {
		err = c.print("%s: the configuration of cluster %s at index %d%s, %d bytes", path, content.State.ID, content.State.Index,
			filesText(content), out.bytes)
	}
	if err == nil && len(content.Missing) > 0 {
		return quiet{exitFailed}
	}
	return err
}

// replaceSnapshot writes a snapshot in the place of a file only if it is complete, and beside it otherwise. It returns the name.
func replaceSnapshot(path string, write func(io.Writer) error, isComplete func() bool) (string, error) {
	beside := path + ".incomplete"
	if err := writeSnapshot(beside, true, write); err != nil || !isComplete() {
		return beside, err
	}
	return path, os.Rename(beside, path)
}

// download copies the node's snapshot, and checks it on the way.
func (s *snapshotFlags) download(ctx context.Context, client *api.Client, to io.Writer) (content restore.Content, err error) {
	t := api.Transfer{Read: func(from io.Reader) (err error) {
		if content, err = restore.ScanSnapshot(io.TeeReader(from, to)); err == nil {
			_, err = io.Copy(to, from)
		}
		if err != nil {
			return fmt.Errorf("nothing is saved: %w", err)
		}
		return nil
	}}
	if s.shared {
		t.Query = "shared"
	}
	if err = client.Transfer(ctx, api.OpBackup, t); !api.IsOutdated(err) {
		return content, err
	} else if s.shared {
		return content,
			api.Errorf(api.CodeOutdated, "upgrade it first", "the server runs an older version of meshnode, which saves no files")
	}
	snap, err := api.Ask(ctx, client, api.OpSnapshot, api.None{})
	if err != nil {
		return content, err
	}
	if content.State, err = fsm.ReadSnapshot(snap.State); err != nil {
		return content, fmt.Errorf("what the node sent cannot be read: %w", err)
	}
	content.Node, content.Current = snap.Node, snap.Current
	_, err = to.Write(snap.State)
	return content, err
}

func (s *snapshotFlags) warnOfGaps(c *console, content restore.Content) {
	if !content.Current {
		c.say("warning: no majority answers; this is what %s knows, and there may be newer changes", content.Node)
	}
	for _, note := range content.Notes {
		c.say("warning: %s", note)
	}
	for _, p := range content.Paths {
		c.say("%s: %s on %s, %s", restore.ItemSaved, p, p.Node, layout.Plural(p.Files, "file"))
	}
	for _, gap := range content.Missing {
		c.say("meshnode: the snapshot lacks %s", gap)
	}
	for name, app := range content.State.Apps.All() {
		if len(app.Bundle.SharedPaths) > 0 && !s.shared {
			c.say("the shared paths of apps such as %s are not in the snapshot; -shared adds them", name)
			return
		}
	}
}

// filesText says what a snapshot holds besides the configuration.
func filesText(content restore.Content) (text string) {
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
	return text
}

func errThere(path string) error {
	return api.Errorf(api.CodeConflict, "name another, or replace it with -force", "%s is there already", path)
}

// writeSnapshot makes the file appear whole, for its owner alone, and on the disk.
func writeSnapshot(path string, force bool, write func(io.Writer) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return fmt.Errorf("write the snapshot: %w", err)
	}
	defer os.Remove(f.Name())
	switch err = cmp.Or(write(f), f.Sync(), f.Close()); {
	case err != nil:
		return err
	case force:
		err = os.Rename(f.Name(), path)
	default: // unlike a rename, a link takes nobody's place
		if err = os.Link(f.Name(), path); errors.Is(err, fs.ErrExist) {
			return errThere(path)
		}
	}
	if err != nil {
		return fmt.Errorf("write the snapshot: %w", err)
	}
	return nil
}
