package restore

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"meshnode/node/api"
	"meshnode/node/bundle/backup"
	"meshnode/node/text/foldername"
	"meshnode/store/spec"
)

// restoreShared sends each server's shared folders to its successor. Those of pinned apps come first: where two servers become one, the
// first copy of a path stays.
func (r *Plan) restoreShared(ctx context.Context, client *api.Client, from *Snapshot, to successors) {
	for _, pinned := range []bool{true, false} {
		for _, node := range to.order {
			var projects []string
			for _, f := range from.Shared {
				if f.Node == node && hasPinnedApp(from.State, f) == pinned {
					projects = append(projects, f.Project)
				}
			}
			if len(projects) == 0 || slices.Contains(r.skipped, node) || ctx.Err() != nil {
				continue
			}
			var paths []backup.Path
			for _, p := range from.Paths {
				if p.Node == node && slices.Contains(projects, p.Project) {
					paths = append(paths, p.Path)
				}
			}
			result, err := backup.Result{}, errors.New("it is down")
			if to.members[to.of[node]].Status != "failed" {
				result, err = SendShared(ctx, client, to.of[node], paths, func(w *backup.Writer) error {
					return copyShared(from, node, projects, w)
				})
			}
			if err != nil {
				r.report("meshnode: %s does not get its shared files: %v", to.of[node], err)
				r.skipped = append(r.skipped, node)
				for _, p := range paths {
					r.missing = append(r.missing, fmt.Sprintf("%s on %s", SharedPath{Path: p}, to.of[node]))
				}
			}
			for _, p := range result.Paths {
				r.notePath(SharedPath{Path: p, Node: node}, to.of[node], from.Name())
			}
		}
	}
}

// notePath records what has become of a shared path on a server.
func (r *Plan) notePath(p SharedPath, server, file string) {
	switch p.State {
	case backup.Restored:
		r.arrived = append(r.arrived, SharedPath{Path: p.Path, Node: server})
		r.report("%s: %s on %s", itemRestored, p, server)
	case backup.Present:
		r.report("%s on %s has the files of the snapshot already", p, server)
	case backup.Kept:
		r.missing = append(r.missing, fmt.Sprintf("%s on %s has other files, which stay as they are; to get those of the snapshot: "+
			"tar -xf %s %s",
			p, server, api.Word(file), api.Word(backup.SharedName(p.Node, p.Project)+"/"+p.Name)))
	default:
		r.skipped, r.missing = append(r.skipped, p.Node), append(r.missing, fmt.Sprintf("%s on %s: %s", p, server, p.Why))
	}
}

func hasPinnedApp(c *spec.Cluster, f SharedFolder) bool {
	for _, app := range c.Apps.All() {
		if holdsDataOf(f, app) {
			return true
		}
	}
	return false
}

// holdsDataOf reports whether an app is pinned to a folder.
func holdsDataOf(f SharedFolder, app spec.App) bool {
	return app.Placement.Pinned && app.Placed[f.Node] > 0 && foldername.Of(app.Bundle.Project) == f.Project
}

// SendShared streams the entries that write adds to a server, and returns what has become of the paths there.
func SendShared(ctx context.Context, client *api.Client, node string, paths []backup.Path, write func(*backup.Writer) error) (
	backup.Result, error,
) {
	part, writer := io.Pipe()
	copied := make(chan error, 1)
	go func() {
		w := backup.NewWriter(writer)
		err := w.Announce(paths)
		if err == nil {
			err = write(w)
		}
		if err == nil {
			err = w.Close()
		}
		_ = writer.CloseWithError(err) // it never fails
		copied <- err
	}()
	var answer []byte
	err := client.Transfer(ctx, api.OpRestoreShared, api.Transfer{Parts: []string{node}, Send: part,
		Read: func(from io.Reader) (err error) { answer, err = io.ReadAll(from); return err }})
	part.Close()
	if unread := <-copied; err == nil || errors.Is(unread, backup.ErrDamaged) {
		err = unread
	}
	if err != nil {
		return backup.Result{}, err
	}
	return backup.DecodeResult(answer, paths), nil
}

// copyShared adds some shared folders of one server.
func copyShared(from *Snapshot, node string, projects []string, w *backup.Writer) error {
	_, err := backup.Read(from.Reader(), func(h *tar.Header, body io.Reader) error {
		if server, project, _, ok := backup.SplitShared(h.Name); ok && server == node && slices.Contains(projects, project) {
			return w.Add(h, body)
		}
		return nil
	})
	return err
}

// restoreReleases sends the chunks of a snapshot to the node.
func restoreReleases(ctx context.Context, client *api.Client, from *Snapshot) error {
	if from.ReleaseBytes == 0 {
		return nil
	}
	_, err := backup.Read(from.Reader(), func(h *tar.Header, body io.Reader) error {
		if !strings.HasPrefix(h.Name, backup.ChunksPrefix) {
			return nil
		}
		chunks, err := io.ReadAll(io.LimitReader(body, api.MaxBlob))
		if err == nil {
			_, err = api.Ask(ctx, client, api.OpKeepChunks, api.Blob(chunks))
		}
		return err
	})
	return err
}

// missingRecords are the certificates, the accounts at CAs and the operators of a snapshot that the cluster lacks. An operator that the
// same cluster lacks was revoked.
func missingRecords(have, from *spec.Cluster) api.RestoredRecords {
	out := api.RestoredRecords{Secrets: maps.Clone(from.Secrets), Operators: maps.Clone(from.Operators)}
	maps.DeleteFunc(out.Secrets, func(name string, _ spec.Secret) bool {
		lasts := strings.HasPrefix(name, spec.ImportedPrefix) || strings.HasPrefix(name, "acme/certificates/") || name == "acme/eab" ||
			name == spec.NotifySecret ||
			strings.HasPrefix(name, "acme/acme/") && strings.Contains(name, "/users/")
		return !lasts || have.Secrets[name].Text != ""
	})
	maps.DeleteFunc(out.Operators, func(name string, o spec.Operator) bool {
		return have.ID == from.ID || have.Operators[name].Serial != "" || o.Expires <= time.Now().Unix()
	})
	return out
}

func recordsText(r api.RestoredRecords) string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(r.Secrets)) {
		if host, ok := strings.CutPrefix(name, spec.ImportedPrefix); ok || strings.HasSuffix(name, ".crt") {
			fmt.Fprintf(&b, "the certificate of %s comes back\n", strings.TrimSuffix(host[strings.LastIndexByte(host, '/')+1:], ".crt"))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.Operators)) {
		fmt.Fprintf(&b, "the operator %s (%s) comes back\n", name, r.Operators[name].Role)
	}
	return b.String()
}

// restoreRecords goes on after a refusal, because the apps may work without them. It returns what has not come back.
func restoreRecords(ctx context.Context, client *api.Client, r api.RestoredRecords) (missing []string) {
	send := func(what string, records api.RestoredRecords) {
		if _, err := api.Ask(ctx, client, api.OpRestoreRecords, records); err != nil {
			missing = append(missing, fmt.Sprintf("%s: %v", what, err))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(r.Secrets)) { // one may be large
		send(name, api.RestoredRecords{Secrets: map[string]spec.Secret{name: r.Secrets[name]}})
	}
	if len(r.Operators) > 0 {
		send("the operators", api.RestoredRecords{Operators: r.Operators})
	}
	for _, name := range slices.Sorted(maps.Keys(r.Sources)) {
		send("the source of "+name, api.RestoredRecords{Sources: map[string]spec.Source{name: r.Sources[name]}})
	}
	return missing
}
