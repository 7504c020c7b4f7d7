package assets

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"path"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// Next.js derives the IDs of server actions from a key, and makes a new one for a build that is given none. Then they fail in open pages.

type nextServerActions struct {
	Node map[string]json.RawMessage `json:"node"`
	Edge map[string]json.RawMessage `json:"edge"`
	Key  string                     `json:"encryptionKey"`
}

func readActions(ctx context.Context, b *bundleReader, dir string) (m nextServerActions) {
	if text, err := b.readSmallFile(ctx, path.Join(dir, "server/server-reference-manifest.json")); err == nil {
		_ = json.Unmarshal(text, &m) // an unreadable manifest causes no warning
	}
	return m
}

// actionsKeyChanged reports whether the previous release had Next.js server actions with a different encryption key.
func actionsKeyChanged(ctx context.Context, b *bundleReader, builds []build, prevBundle string) bool {
	i := slices.IndexFunc(builds, func(found build) bool { return found.output == nextOutput })
	if i < 0 {
		return false
	}
	prev, err := newBundleReader(ctx, b.chunks, prevBundle)
	if err != nil {
		return false
	}
	before, after := readActions(ctx, prev, builds[i].dir), readActions(ctx, b, builds[i].dir)
	return len(before.Node)+len(before.Edge) > 0 &&
		before.Key != "" &&
		after.Key != "" &&
		before.Key != after.Key
}

// FindActionsKey returns the key of the release that an app runs, or else of another app of its project. It is "" if they have none.
func (mgr *Manager) FindActionsKey(ctx context.Context, project, name string) string {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	c := mgr.opts.Cluster.State()
	for _, app := range append([]spec.App{c.Apps.Get(name)}, c.AppsOf(project)...) {
		if app.Bundle.IsZero() || app.ProjectName() != project {
			continue
		}
		if key := readActionsKey(ctx, mgr.opts.Chunks, c, app); key != "" {
			return key
		}
	}
	return ""
}

func readActionsKey(ctx context.Context, chunks Chunks, c *spec.Cluster, app spec.App) string {
	dirs, _ := findBuilds(c, app)
	dirs = slices.DeleteFunc(dirs, func(dir string) bool { return path.Base(dir) != nextOutput })
	if len(dirs) == 0 {
		return ""
	}
	b, err := newBundleReader(ctx, chunks, app.Bundle.Name)
	if err != nil {
		return "" // the build makes a new key, and the deploy says so
	}
	for _, dir := range dirs {
		key := readActions(ctx, b, dir).Key
		if raw, err := base64.StdEncoding.DecodeString(key); err == nil && slices.Contains([]int{16, 24, 32}, len(raw)) {
			return key
		}
	}
	return ""
}

func (mgr *Manager) handleActionsKey(ctx context.Context, r api.Request, _ api.None) (api.ActionsKey, error) {
	project := mgr.opts.Cluster.State().Apps.Get(r.App).ProjectName()
	return api.ActionsKey{Key: mgr.FindActionsKey(ctx, project, r.App)}, nil
}
