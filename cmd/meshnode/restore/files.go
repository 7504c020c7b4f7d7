package restore

import (
	"archive/tar"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/backup"
	"meshnode/node/portable/text/foldername"
	"meshnode/store/spec"
)

// restoreShared sends each snapshot server's shared folders (app data that outlasts releases) to the server that replaces it. Folders of
// pinned apps, which are tied to one server's disk, go first: if two servers map to one, the first copy of a path wins.
func (r *Plan) restoreShared(ctx context.Context, client *api.Client, snap *Snapshot, mapping serverMapping) {
	for _, pinned := range []bool{true, false} {
		for _, node := range mapping.order {
			var projects []string
			for _, f := range snap.Shared {
				if f.Node == node && hasPinnedApp(snap.State, f) == pinned && !r.hasNewer[[2]string{node, f.Project}] {
					projects = append(projects, f.Project)
				}
			}
			if len(projects) == 0 || slices.Contains(r.skipped, node) || ctx.Err() != nil {
				continue
			}
			var paths []backup.Path
			for _, p := range snap.Paths {
				if p.Node == node && slices.Contains(projects, p.Project) {
					paths = append(paths, p.Path)
				}
			}
			result, err := backup.Result{}, errors.New("it is down")
			if mapping.members[mapping.target[node]].Status != "failed" {
				result, err = SendShared(ctx, client, mapping.target[node], paths, func(w *backup.Writer) error {
					return copySharedFolders(snap, node, projects, w)
				})
			}
			if err != nil {
				r.report("meshnode: %s does not get its shared files: %v", mapping.target[node], err)
				r.skipped = append(r.skipped, node)
				for _, p := range paths {
					r.missing = append(r.missing, fmt.Sprintf("%s on %s", SharedPath{Path: p}, mapping.target[node]))
				}
			}
			for _, p := range result.Paths {
				r.recordPathResult(SharedPath{Path: p, Node: node}, mapping.target[node], snap.Arguments)
			}
		}
	}
}

func (r *Plan) recordPathResult(p SharedPath, server, source string) {
	if p.State == backup.Restored || p.State == backup.Present {
		r.restored = append(r.restored, p)
	}
	switch p.State {
	case backup.Restored:
		r.arrived = append(r.arrived, SharedPath{Path: p.Path, Node: server})
		r.report("%s: %s on %s", itemRestored, p, server)
	case backup.Present:
		r.report("%s on %s has the files of the snapshot already", p, server)
	case backup.Kept:
		line := fmt.Sprintf("%s on %s has other files, which stay as they are; to get those of the snapshot: "+
			"meshnode snapshot decrypt %s | tar -xf - %s",
			p, server, source, api.ShellQuote(backup.SharedName(p.Node, p.Project)+"/"+p.Name))
		if p.IsLocal { // a log has always grown since
			r.report("%s", line)
		} else {
			r.missing = append(r.missing, line)
		}
	default:
		r.skipped, r.missing = append(r.skipped, p.Node), append(r.missing, fmt.Sprintf("%s on %s: %s", p, server, p.Reason))
	}
}

func hasPinnedApp(c *spec.Cluster, f SharedFolder) bool {
	for _, app := range c.Apps.All() {
		if holdsPinnedData(f, app) {
			return true
		}
	}
	return false
}

func holdsPinnedData(f SharedFolder, app spec.App) bool {
	return app.Placement.Pinned && app.Placed[f.Node] > 0 && foldername.Of(app.Bundle.Project) == f.Project
}

// SendShared streams the archive entries produced by write to node, and returns the node's result for each path.
func SendShared(ctx context.Context, client *api.Client, node string, paths []backup.Path, write func(*backup.Writer) error) (
	backup.Result, error,
) {
	reader, writer := io.Pipe()
	copied := make(chan error, 1)
	go func() {
		w := backup.NewWriter(writer)
		err := w.DeclarePaths(paths)
		if err == nil {
			err = write(w)
		}
		if err == nil {
			err = w.Close()
		}
		_ = writer.CloseWithError(err) // never fails
		copied <- err
	}()
	var result backup.Result
	err := client.Transfer(ctx, api.OpRestoreShared, api.Transfer{Params: []string{node}, Send: reader,
		Read: func(body io.Reader) error { return json.NewDecoder(body).Decode(&result) }})
	reader.Close()
	if copyErr := <-copied; err == nil || errors.Is(copyErr, backup.ErrDamaged) {
		err = copyErr
	}
	return result, err
}

func copySharedFolders(snap *Snapshot, node string, projects []string, w *backup.Writer) error {
	_, err := backup.Read(snap.Reader(), func(h *tar.Header, body io.Reader) error {
		if server, project, _, ok := backup.SplitShared(h.Name); ok && server == node && slices.Contains(projects, project) {
			return w.Add(h, body)
		}
		return nil
	})
	return err
}

func uploadReleaseChunks(ctx context.Context, client *api.Client, snap *Snapshot) error {
	if snap.ReleaseBytes == 0 {
		return nil
	}
	_, err := backup.Read(snap.Reader(), func(h *tar.Header, body io.Reader) error {
		if !strings.HasPrefix(h.Name, backup.ChunksPrefix) {
			return nil
		}
		chunks, err := io.ReadAll(io.LimitReader(body, api.MaxBlob))
		if err == nil {
			_, err = api.Ask(ctx, client, api.OpUploadChunks, api.Blob(chunks))
		}
		return err
	})
	return err
}

// isRestored reports whether the secret of this name comes back from a snapshot.
func isRestored(name string, isOwnCluster bool) bool {
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
	durable := []string{spec.ImportedPrefix, "acme/certificates/", spec.DeletedPrefix, spec.PreviewSettingsPrefix,
		spec.HostSecretPrefix + "certificates/", spec.HostSecretPrefix + "chains/"}
	switch {
	case slices.ContainsFunc(durable, hasPrefix), name == "acme/eab", name == spec.NotifySecret:
		return true
	case hasPrefix("acme/acme/"):
		return strings.Contains(name, "/users/") // the accounts
	case hasPrefix(spec.DatabasePrefix), name == spec.ReplicasSecret, name == spec.SettingBackupBucket:
		return !isOwnCluster // there, they are missing because somebody has deleted them
	}
	return false
}

// missingRecords returns the snapshot's certificates, ACME accounts, notification secret and operators that the cluster lacks. If the
// snapshot is from this same cluster, a missing operator was revoked and is not restored.
func missingRecords(current, snap *spec.Cluster) api.RestoredRecords {
	out := api.RestoredRecords{Secrets: maps.Clone(snap.Secrets), Operators: maps.Clone(snap.Operators)}
	maps.DeleteFunc(out.Secrets, func(name string, _ spec.Secret) bool {
		return !isRestored(name, current.ID == snap.ID) || current.Secrets[name].Text != ""
	})
	maps.DeleteFunc(out.Operators, func(name string, o spec.Operator) bool {
		return current.ID == snap.ID || current.Operators[name].Serial != "" || o.Expires <= time.Now().Unix()
	})
	return out
}

func formatRecords(r api.RestoredRecords) string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(r.Secrets)) {
		if host, ok := strings.CutPrefix(name, spec.ImportedPrefix); ok || strings.HasSuffix(name, ".crt") {
			fmt.Fprintf(&b, "the certificate of %s comes back\n", strings.TrimSuffix(host[strings.LastIndexByte(host, '/')+1:], ".crt"))
		}
		if project, ok := strings.CutPrefix(name, spec.PreviewSettingsPrefix); ok {
			fmt.Fprintf(&b, "the settings for the previews of %s come back\n", project)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.Operators)) {
		fmt.Fprintf(&b, "the operator %s (%s) comes back\n", name, r.Operators[name].Role)
	}
	return b.String()
}

// restoreRecords sends r to the cluster and returns a message per failure. It does not stop, as apps may work without the records.
func restoreRecords(ctx context.Context, client *api.Client, r api.RestoredRecords) (missing []string) {
	send := func(label string, records api.RestoredRecords) {
		if _, err := api.Ask(ctx, client, api.OpRestoreRecords, records); err != nil {
			missing = append(missing, fmt.Sprintf("%s: %v", label, err))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.Secrets)) { // one per request, as a secret may be large
		if !strings.HasPrefix(name, spec.HostSecretPrefix) {
			send(name, api.RestoredRecords{Secrets: map[string]spec.Secret{name: r.Secrets[name]}})
		}
	}
	for _, batch := range batchHostSecrets(r.Secrets) {
		send("certificates of added hosts", api.RestoredRecords{Secrets: batch})
	}
	if len(r.Operators) > 0 {
		send("the operators", api.RestoredRecords{Operators: r.Operators})
	}
	for _, name := range slices.Sorted(maps.Keys(r.Sources)) {
		send("the source of "+name, api.RestoredRecords{Sources: map[string]spec.Source{name: r.Sources[name]}})
	}
	return missing
}
