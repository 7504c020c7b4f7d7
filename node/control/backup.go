package control

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"time"

	"meshnode/mesh"
	"meshnode/node/api"
	"meshnode/node/bundle/backup"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// backup writes a snapshot with the files of the running releases, and on request with all servers' shared paths.
func (c *rescue) backup(ctx context.Context, r api.Request, _ io.Reader, out io.Writer) error {
	state, current, err := c.agreedState(ctx)
	if err != nil {
		return err
	}
	sources, data := state.Sources, state.Data
	state = state.Settled()
	raw, err := fsm.EncodeState(state)
	if err != nil {
		return err
	}
	w := backup.NewWriter(out)
	w.Summary.Node, w.Summary.Current = c.cluster.Node, current
	w.Summary.Sources, w.Summary.Data = make(map[string]spec.Source), api.CurrentData(data, nil, c.cluster.PermanentNames())
	for app := range state.Apps.Shared() {
		if source, recorded := sources[app.ProjectName()]; recorded {
			w.Summary.Sources[app.ProjectName()] = source
		}
		if _, err := c.keys.Secrets(*app); err != nil {
			w.Summary.Missing = append(w.Summary.Missing, fmt.Sprintf("usable secrets of %s: %v", app.Name, err))
		}
	}
	if err = w.AddBytes(backup.Configuration, raw); err == nil && r.Has("shared") {
		err = c.addAllShared(ctx, w)
		w.Summary.Missing = append(w.Summary.Missing, c.pinnedToAbsent(state)...)
	}
	if err == nil {
		err = c.addReleases(ctx, w, state)
	}
	if err != nil {
		return err
	}
	return w.Close()
}

func (c *rescue) addAllShared(ctx context.Context, w *backup.Writer) error {
	members := c.cluster.Members()
	for _, name := range slices.Sorted(maps.Keys(members)) {
		var err error
		begun := false
		switch m := members[name]; {
		case m.IsTemporary(): // a restore would give its files to another server, in place of that one's own
		case name == c.cluster.Node:
			begun, err = true, c.o.Workers.Files.AddShared(w)
		case m.Status == mesh.Left:
		case !m.Status.Up():
			err = errors.New("it is down")
		default:
			err = c.transfer(ctx, name, api.OpLocalBackup, api.Transfer{Read: func(part io.Reader) error {
				begun = true
				return w.Append(part)
			}})
		}
		if err != nil && begun {
			return fmt.Errorf("save the shared paths of %s: %w", name, err)
		} else if err != nil {
			w.Summary.Missing = append(w.Summary.Missing, fmt.Sprintf("the shared paths of %s: %v", name, err))
		}
	}
	return nil
}

// transfer ends as soon as the other server counts as down. Gossip tells a frozen server from a quiet one long before the stream can.
func (c *rescue) transfer(ctx context.Context, node string, o api.TransferOperation, t api.Transfer) error {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watcher.Go(func() {
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-time.After(time.Second):
				if m, known := c.cluster.Members()[node]; !known || !m.Status.Up() {
					cancel(fmt.Errorf("%s is down", node))
				}
			}
		}
	})
	return c.cluster.Client(c.cluster.Members()[node]).Transfer(ctx, o, t)
}

// pinnedToAbsent names the apps whose shared files are on a server that is down, or no member any more.
func (c *rescue) pinnedToAbsent(state *spec.Cluster) (missing []string) {
	for name, app := range state.Apps.All() {
		for node := range app.Placed {
			if m, known := c.cluster.Members()[node]; app.Placement.Pinned && len(app.Bundle.SharedPaths) > 0 &&
				(!known || !m.Status.Up()) {
				missing = append(missing, fmt.Sprintf("the data of %s, which is pinned to %s", name, node))
			}
		}
	}
	return missing
}

func (c *rescue) localBackup(_ context.Context, _ api.Request, _ io.Reader, out io.Writer) error {
	w := backup.NewWriter(out)
	if err := c.o.Workers.Files.AddShared(w); err != nil {
		return err
	}
	return w.Close()
}

// addReleases adds the files of each app's stable release. Releases have most chunks in common.
func (c *rescue) addReleases(ctx context.Context, w *backup.Writer, state *spec.Cluster) error {
	entries, export := 0, c.o.Workers.Files.NewExport()
	for name, app := range state.Apps.All() {
		var failed error
		app, _ = state.For(app, "")
		err := export.Add(ctx, app.Bundle, func(chunks []byte) error {
			entries++
			failed = w.AddBytes(fmt.Sprint(backup.ChunksPrefix, entries), chunks)
			return failed
		})
		if failed != nil || ctx.Err() != nil {
			return err
		} else if err != nil && !app.Stopped {
			w.Summary.Missing = append(w.Summary.Missing, fmt.Sprintf("the files of %s: %v", name, err))
		} else if err != nil {
			w.Note("the files of the stopped app %s are on no server", name)
		}
	}
	return nil
}

// restoreShared passes shared folders on to the server that is to have them. The answer is a backup.Result.
func (c *rescue) restoreShared(ctx context.Context, r api.Request, in io.Reader, out io.Writer) error {
	node := r.Part("node")
	if node == c.cluster.Node {
		return c.restoreLocalShared(ctx, r, in, out)
	}
	if _, known := c.cluster.Members()[node]; !known {
		return api.Errorf(api.CodeNotFound, "see: meshnode members", "there is no server %q", node)
	}
	return c.transfer(ctx, node, api.OpLocalRestoreShared, api.Transfer{Send: in, Read: func(answer io.Reader) error {
		_, err := io.Copy(out, answer)
		return err
	}})
}

func (c *rescue) restoreLocalShared(_ context.Context, _ api.Request, in io.Reader, out io.Writer) error {
	result, err := c.o.Workers.Files.RestoreShared(in)
	if err != nil {
		return fmt.Errorf("restore the shared paths on %s: %w", c.cluster.Node, err)
	}
	return result.Encode(out)
}

func (c *rescue) reseal(_ context.Context, _ api.Request, in api.ResealRequest) ([]api.SealedText, error) {
	return c.keys.Reseal(in)
}

// restoreRecords adds the certificates and operators of a snapshot that the cluster lacks.
func (c *rescue) restoreRecords(ctx context.Context, _ api.Request, in api.RestoredRecords) (api.None, error) {
	if len(in.Operators) > 0 && api.CallerOf(ctx).Via != api.ViaSocket { // as with operator create
		return api.None{}, api.Errorf(api.CodeForbidden, "restore again on a server", "only a user of a server may restore operators")
	}
	var commands []fsm.Command
	for name, s := range in.Secrets {
		if c.keys == nil {
			return api.None{}, api.Errorf(api.CodeInvalid, "start the servers with the former cluster key", "this node runs with -insecure")
		} else if _, err := c.keys.OpenShared(name, s.Text); err != nil {
			return api.None{}, api.Errorf(api.CodeInvalid, "start the servers with the former cluster key", "%s: %v", name, err)
		}
		if _, has := c.cluster.State().Secrets[name]; !has {
			commands = append(commands, fsm.Command{Secret: &fsm.Secret{Name: name, Text: s.Text, Time: s.Time}})
		}
	}
	for name, o := range in.Operators {
		if _, has := c.cluster.State().Operators[name]; !has {
			commands = append(commands, fsm.Command{Operator: &fsm.Operator{Name: name, Operator: &o}})
		}
	}
	for project, source := range in.Sources { // the command sends them only if api.Projects.Recording is true
		commands = append(commands, fsm.Command{Identify: &fsm.Identify{Project: project, Source: source}})
	}
	for _, command := range commands {
		if _, err := c.cluster.Propose(ctx, command); err != nil {
			return api.None{}, err
		}
	}
	return api.None{}, nil
}

// awaitsFiles reports whether a restored app has no files on any server. It is created stopped then, and keeps its secrets.
func (c *apps) awaitsFiles(ctx context.Context, r api.StartRequest, checked map[string]bool) bool {
	old, exists := c.cluster.State().Apps.Lookup(r.App.Name)
	return r.Restored != nil && (!exists || old.Stopped) && api.CodeOf(c.checkFiles(ctx, r.App.Bundle, checked)) == api.CodeNotFound
}

// readableRestored drops what an older server could not read, unless a step would run again or a pinned app lose its data then.
func (c *apps) readableRestored(ctx context.Context, r *spec.Restored) (_ *spec.Restored, err error) {
	if r != nil {
		_, err = c.reportsForDeployment(ctx, nil)
	}
	if api.CodeOf(err) != api.CodeOutdated {
		return r, err
	} else if r.Step != "" || len(r.Placed) > 0 {
		return nil,
			api.Errorf(api.CodeOutdated, "upgrade all servers first", "an older version of meshnode cannot restore steps and pinned apps")
	}
	return nil, nil //nolint:nilnil // the app is restored by an ordinary change
}
