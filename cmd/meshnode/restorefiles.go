package main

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
	"meshnode/node/backup"
	"meshnode/node/supervisor/output"
	"meshnode/store/spec"
)

// successors name the server that takes the place of each server of a snapshot.
type successors struct {
	of    map[string]string
	order []string // those of pinned apps first, which choose first
}

// matchServers keeps each name that the cluster has, and gives the other servers' parts to the remaining ones in turn.
func matchServers(from *snapshotFile, members []api.MemberStatus) successors {
	var pinned, named, present []string
	for _, app := range from.state.Apps.All() {
		if named = append(named, app.Placement.Nodes...); app.Placement.Pinned {
			pinned = slices.AppendSeq(pinned, maps.Keys(app.Placed))
		}
	}
	for _, folder := range from.shared {
		named = append(named, folder.Node)
	}
	s := successors{of: make(map[string]string)}
	for _, m := range members {
		if m.Status != "left" { // one that is down keeps its part
			s.of[m.Node] = m.Node
		}
		if m.Status == "alive" && !m.NoWorkers {
			present = append(present, m.Node)
		}
	}
	slices.Sort(present)
	all := slices.Concat(slices.Sorted(slices.Values(pinned)), slices.Sorted(slices.Values(named)))
	turns := append(slices.DeleteFunc(slices.Clone(present), func(node string) bool { return slices.Contains(all, node) }), present...)
	for _, node := range all {
		if s.of[node] == "" && len(turns) > 0 {
			s.of[node], turns = turns[0], append(turns[1:], turns[0])
		}
		if s.of[node] != "" && !slices.Contains(s.order, node) {
			s.order = append(s.order, node)
		}
	}
	return s
}

// rename returns a snapshot's configuration with the present servers in the apps' rules. An app that still waits for a server goes on so.
func (s successors) rename(have, from *spec.Cluster) *spec.Cluster {
	out := *from
	for name, app := range from.Apps.All() {
		app = app.Clone()
		for i, node := range app.Placement.Nodes {
			if s.of[node] != "" && !slices.Contains(have.Apps.Named(name).Placement.Nodes, node) {
				app.Placement.Nodes[i] = s.of[node]
			}
		}
		out.Apps = out.Apps.With(name, app)
	}
	return &out
}

// restored returns what an app brings from the snapshot.
func (s successors) restored(saved spec.App) *spec.Restored {
	restored := &spec.Restored{Project: saved.Project, Step: saved.Step.State, Since: saved.Since, Placed: make(map[string]int)}
	if restored.Step == spec.Running {
		restored.Step = spec.Failed
	}
	for node, workers := range saved.Placed {
		if saved.Placement.Pinned && s.of[node] != "" {
			restored.Placed[s.of[node]] += workers
		}
	}
	return restored
}

// text says where the files of a snapshot go.
func (s successors) text(from *snapshotFile) string {
	var b strings.Builder
	for _, node := range s.order {
		if s.of[node] != node {
			fmt.Fprintf(&b, "%s takes the place of the server %s\n", s.of[node], node)
		}
	}
	for _, f := range from.shared {
		fmt.Fprintf(&b, "shared/%s on %s: gets %s, %s, unless it has files of these names\n", f.Project, s.of[f.Node],
			plural(f.Files, "file"),
			humanBytes(uint64(f.Bytes)))
	}
	return b.String()
}

// restoreShared sends each server's shared folders to its successor. Those of pinned apps come first: where two servers become one, the
// first copy of a path stays.
func restoreShared(ctx context.Context, c *console, client *api.Client, from *snapshotFile, to successors) error {
	for _, pinned := range []bool{true, false} {
		for _, node := range to.order {
			var projects []string
			for _, f := range from.shared {
				if f.Node == node && hasPinnedApp(from.state, f) == pinned {
					projects = append(projects, f.Project)
				}
			}
			if len(projects) == 0 {
				continue
			}
			kept, err := sendShared(ctx, client, to.of[node], func(w io.Writer) error { return copyShared(from, node, projects, w) })
			if err != nil {
				return err
			}
			for project := range strings.Lines(kept) {
				project = strings.TrimSpace(project)
				c.say("warning: shared/%s on %s has files, which stay as they are; to get those of the snapshot: tar -xf %s %s", project,
					to.of[node], api.Word(from.Name()), api.Word(backup.SharedName(node, project)))
			}
		}
	}
	return nil
}

func hasPinnedApp(c *spec.Cluster, f sharedFolder) bool {
	for _, app := range c.Apps.All() {
		if app.Placement.Pinned && app.Placed[f.Node] > 0 && output.FolderName(app.Bundle.Project) == f.Project {
			return true
		}
	}
	return false
}

// sendShared streams what write makes to a server. It returns the projects whose files stay there, one in each line.
func sendShared(ctx context.Context, client *api.Client, node string, write func(io.Writer) error) (string, error) {
	part, writer := io.Pipe()
	copied := make(chan error, 1)
	go func() {
		err := write(writer)
		_ = writer.CloseWithError(err) // it never fails
		copied <- err
	}()
	var kept []byte
	err := client.Transfer(ctx, api.OpRestoreShared, api.Transfer{Parts: []string{node}, Send: part,
		Read: func(answer io.Reader) (err error) { kept, err = io.ReadAll(answer); return err }})
	part.Close()
	if unread := <-copied; err == nil || errors.Is(unread, backup.ErrDamaged) {
		err = unread
	}
	return string(kept), err
}

// copyShared writes a snapshot of some shared folders of one server.
func copyShared(from *snapshotFile, node string, projects []string, to io.Writer) error {
	w := backup.NewWriter(to)
	if _, err := backup.Read(from.reader(), func(h *tar.Header, body io.Reader) error {
		if server, project, _, ok := backup.SplitShared(h.Name); ok && server == node && slices.Contains(projects, project) {
			return w.Add(h, body)
		}
		return nil
	}); err != nil {
		return err
	}
	return w.Close()
}

// restoreReleases sends the chunks of a snapshot to the node.
func restoreReleases(ctx context.Context, client *api.Client, from *snapshotFile) error {
	if from.releaseBytes == 0 {
		return nil
	}
	_, err := backup.Read(from.reader(), func(h *tar.Header, body io.Reader) error {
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

// restoreRecords goes on after a refusal, because the apps may work without them, as under another cluster key.
func restoreRecords(ctx context.Context, c *console, client *api.Client, r api.RestoredRecords) {
	for _, name := range slices.Sorted(maps.Keys(r.Secrets)) { // one may be large
		one := api.RestoredRecords{Secrets: map[string]spec.Secret{name: r.Secrets[name]}}
		if _, err := api.Ask(ctx, client, api.OpRestoreRecords, one); err != nil {
			c.say("warning: the certificates do not come back: %v", err)
			break
		}
	}
	if len(r.Operators) > 0 {
		if _, err := api.Ask(ctx, client, api.OpRestoreRecords, api.RestoredRecords{Operators: r.Operators}); err != nil {
			c.say("warning: the operators do not come back: %v", err)
		}
	}
}
