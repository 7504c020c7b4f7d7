package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"filippo.io/age"

	"meshnode/mesh"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/backup"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// handleBackup streams an archive of the settled configuration (without unfinished deployments) and the files of the running releases. On
// request it adds every server's shared paths, which hold the app data that outlasts releases.
func (c *recoveryController) handleBackup(ctx context.Context, r api.Request, _ io.Reader, out io.Writer) error {
	return c.writeArchive(ctx, backup.NewWriter(out), r.HasQuery("shared"))
}

func (c *recoveryController) writeSnapshot(ctx context.Context, to io.Writer) (missing []string, err error) {
	w := backup.NewWriter(to)
	err = c.writeArchive(ctx, w, true)
	return w.Summary.Missing, err
}

func (c *recoveryController) writeArchive(ctx context.Context, w *backup.Writer, withShared bool) error {
	state, isCurrent, err := c.latestState(ctx)
	if err != nil {
		return err
	}
	state = state.WithoutPreviews()
	sources, data := state.Sources, api.CurrentData(state.Data, nil, c.cluster.PermanentNames())
	state = state.Settled()
	raw, err := fsm.EncodeState(state)
	if err != nil {
		return err
	}
	w.Summary.Node, w.Summary.Current = c.cluster.Node, isCurrent
	w.Summary.Sources, w.Summary.Data = make(map[string]spec.Source), data
	for project, source := range sources {
		if len(state.AppsOf(project))+len(state.ListEngines(project)) > 0 {
			w.Summary.Sources[project] = source
		}
	}
	for app := range state.Apps.Pointers() {
		if _, err := c.keys.Secrets(*app); err != nil {
			w.Summary.Missing = append(w.Summary.Missing, fmt.Sprintf("usable secrets of %s: %v", app.Name, err))
		}
	}
	if err = w.AddBytes(backup.Configuration, raw); err == nil && withShared {
		err = c.addSharedPaths(ctx, w)
		w.Summary.Missing = append(w.Summary.Missing, c.listMissingPinnedData(state, data)...)
	}
	w.Summary.Missing = append(w.Summary.Missing, c.describeMissingData(withShared)...)
	if err == nil {
		err = c.addReleases(ctx, w, state)
	}
	if err != nil {
		return err
	}
	return w.Close()
}

func (c *recoveryController) addSharedPaths(ctx context.Context, w *backup.Writer) error {
	members := c.cluster.Members()
	for _, name := range slices.Sorted(maps.Keys(members)) {
		var err error
		started := false
		switch m := members[name]; {
		case m.IsTemporary(): // skipped: restoring a short-lived server's files would replace another server's
		case name == c.cluster.Node:
			started, err = true, c.data.AddShared(w)
		case m.Status == mesh.Left:
		case !m.Status.Up():
			err = errors.New("it is down")
		default:
			err = c.cluster.Transfer(ctx, name, api.OpLocalBackup, api.Transfer{Read: func(part io.Reader) error {
				started = true
				return w.Append(part)
			}})
		}
		if err != nil && started {
			return fmt.Errorf("save the shared paths of %s: %w", name, err)
		} else if err != nil {
			w.Summary.Missing = append(w.Summary.Missing, fmt.Sprintf("the shared paths of %s: %v", name, err))
		}
	}
	return nil
}

// listMissingPinnedData lists the apps with shared paths that are pinned (tied) to a server that is down or no longer a member.
func (c *recoveryController) listMissingPinnedData(state *spec.Cluster, data spec.DataMap) (missing []string) {
	for name, app := range state.Apps.All() {
		for node := range app.Placed {
			if m, known := c.cluster.Members()[node]; app.Placement.Pinned && len(app.WithFoundData(data).Bundle.SharedPaths) > 0 &&
				(!known || !m.Status.Up()) {
				missing = append(missing, fmt.Sprintf("the data of %s, which is pinned to %s", name, node))
			}
		}
	}
	return missing
}

func (c *recoveryController) handleLocalBackup(_ context.Context, _ api.Request, _ io.Reader, out io.Writer) error {
	w := backup.NewWriter(out)
	if err := c.data.AddShared(w); err != nil {
		return err
	}
	return w.Close()
}

// addReleases adds each app's stable release, which For returns for the server "". A single export stores common chunks only once.
func (c *recoveryController) addReleases(ctx context.Context, w *backup.Writer, state *spec.Cluster) error {
	entries, export := 0, c.files.NewExport()
	for name, app := range state.Apps.All() {
		var writeErr error
		app, _ = state.For(app, "")
		err := export.Add(ctx, app.Bundle, func(chunks []byte) error {
			entries++
			writeErr = w.AddBytes(fmt.Sprint(backup.ChunksPrefix, entries), chunks)
			return writeErr
		})
		if writeErr != nil || ctx.Err() != nil {
			return err
		} else if err != nil && !app.Stopped {
			w.Summary.Missing = append(w.Summary.Missing, fmt.Sprintf("the files of %s: %v", name, err))
		} else if err != nil {
			w.AddWarning("the files of the stopped app %s are on no server", name)
		}
	}
	return nil
}

func (c *recoveryController) handleRestoreShared(ctx context.Context, r api.Request, in io.Reader, out io.Writer) error {
	node := r.Param("node")
	if node == c.cluster.Node {
		return c.handleLocalRestore(ctx, r, in, out)
	}
	if _, known := c.cluster.Members()[node]; !known {
		return api.Errorf(api.CodeNotFound, "see: meshnode members", "there is no server %q", node)
	}
	return c.cluster.Transfer(ctx, node, api.OpLocalRestoreShared, api.Transfer{Send: in, Read: func(resp io.Reader) error {
		_, err := io.Copy(out, resp)
		return err
	}})
}

func (c *recoveryController) handleLocalRestore(_ context.Context, _ api.Request, in io.Reader, out io.Writer) error {
	result, err := c.data.RestoreShared(in)
	if err != nil {
		return fmt.Errorf("restore the shared paths on %s: %w", c.cluster.Node, err)
	}
	return json.NewEncoder(out).Encode(result)
}

func (c *recoveryController) handleReseal(_ context.Context, _ api.Request, in api.ResealRequest) ([]api.SealedText, error) {
	return c.keys.Reseal(in)
}

func (c *recoveryController) handleSealSnapshotKey(_ context.Context, _ api.Request, in api.SnapshotKey) (api.SealedSnapshotKey, error) {
	if c.keys == nil {
		return api.SealedSnapshotKey{}, api.Errorf(api.CodeInvalid, "add -plain",
			"this node runs with -insecure, and has no cluster key to encrypt a snapshot")
	}
	keys := backup.Keyring{Keys: []string{c.keys.Text()}}
	stanzas, err := keys.Wrap(in.Key)
	if err != nil {
		return api.SealedSnapshotKey{}, err
	}
	return api.SealedSnapshotKey(*stanzas[0]), nil
}

func (c *recoveryController) handleOpenSnapshotKey(_ context.Context, _ api.Request, in api.SealedSnapshotKey) (api.SnapshotKey, error) {
	if c.keys == nil {
		return api.SnapshotKey{}, nil
	}
	keys := backup.Keyring{Keys: []string{c.keys.Text()}}
	stanza := age.Stanza(in)
	key, _ := keys.Unwrap([]*age.Stanza{&stanza}) // empty for another cluster key
	return api.SnapshotKey{Key: key}, nil
}

func (c *recoveryController) handleRestoreRecords(ctx context.Context, _ api.Request, in api.RestoredRecords) (api.None, error) {
	if len(in.Operators) > 0 && api.CallerOf(ctx).Via != api.ViaSocket { // same rule as for "operator create"
		return api.None{}, api.Errorf(api.CodeForbidden, "restore again on a server", "only a user of a server may restore operators")
	}
	var commands []fsm.Command
	for name, s := range in.Secrets {
		if c.keys == nil {
			return api.None{}, api.Errorf(api.CodeInvalid, "start the servers with the old cluster key", "this node runs with -insecure")
		} else if _, err := c.keys.OpenShared(name, s.Text); err != nil {
			return api.None{}, api.Errorf(api.CodeInvalid, "start the servers with the old cluster key", "%s: %v", name, err)
		}
		if _, exists := c.cluster.State().Secrets[name]; !exists {
			commands = append(commands, fsm.Command{Secret: &fsm.Secret{Name: name, Text: s.Text, Time: s.Time}})
		}
	}
	for name, o := range in.Operators {
		if _, exists := c.cluster.State().Operators[name]; !exists {
			commands = append(commands, fsm.Command{Operator: &fsm.Operator{Name: name, Operator: &o}})
		}
	}
	for project, source := range in.Sources { // the CLI sends sources only if all servers support them
		commands = append(commands, fsm.Command{Identify: &fsm.SetSource{Project: project, Source: source}})
	}
	for _, command := range commands {
		if _, err := c.cluster.Propose(ctx, command); err != nil {
			return api.None{}, err
		}
	}
	return api.None{}, nil
}

// lacksRestoredFiles reports whether no server has a restored app's files. Such an app is created stopped, and keeps its secrets.
func (c *appController) lacksRestoredFiles(ctx context.Context, r api.StartRequest, checkedBundles map[string]bool) bool {
	old, exists := c.cluster.State().Apps.Lookup(r.App.Name)
	return r.Restored != nil &&
		(!exists || old.Stopped) &&
		api.CodeOf(c.checkBundle(ctx, r.App.Bundle, checkedBundles)) == api.CodeNotFound
}
