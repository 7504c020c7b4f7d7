package delivery

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/portable/bundle"
	"meshnode/node/workers/appdata"
	"meshnode/store/spec"
)

// Limits on old releases kept for rollbacks: the count per app, and the total size. The most recent one is always kept.
const (
	maxKeptReleases = 5
	maxKeptBytes    = 5 << 30
)

// collectGarbage removes unused release folders and chunks. A folder is first retired (renamed), so that no worker starts in it.
func (gc *collector) collectGarbage(c *spec.Cluster) {
	if c.ID == "" {
		return
	}
	gc.collectMu.Lock()
	defer gc.collectMu.Unlock()
	folders, bundles := gc.listNeeded(c)
	all, _ := filepath.Glob(filepath.Join(gc.opts.Folder, appdata.ReleasesFolder, "*", "*"))
	for _, path := range all {
		switch dir := strings.TrimSuffix(path, filepath.Ext(path)); {
		case path == dir+appdata.RetiredSuffix:
			if !gc.donors[dir] { // no unpack is reusing its files, so a previous node process left it behind
				gc.removeRetired(c, dir)
			}
		case folders[dir] || gc.hasDownload(dir):
		case path != dir: // half unpacked
			gc.removeAll(path)
		case gc.tryRetire(dir):
			gc.removeRetired(c, dir)
		}
	}
	gc.removeStaleManifests()
	gc.Data.PruneLeftovers()
	if gc.hasLostIndex(c, folders) {
		return
	}
	assetBundles, chunks := gc.listAssets()
	freed, err := gc.chunks.Collect(append(bundles, assetBundles...), chunks...)
	if err != nil {
		gc.log.Warn("cannot remove unused release files", "err", err)
	} else if freed > 0 {
		gc.log.Info("the files of former releases are removed")
	}
}

// hasLostIndex reports whether a needed release was unpacked here, but its index is now incomplete. Any chunk may then belong to it.
func (gc *collector) hasLostIndex(c *spec.Cluster, needed map[string]bool) bool {
	for name, app := range gc.Data.ListDeployed(c) {
		for _, past := range append(slices.Clone(c.History[name]), spec.Past{App: app}) {
			id, err := bundle.ParseName(past.App.Bundle.Name)
			if err != nil || !needed[gc.Data.ReleaseDir(past.App)] {
				continue
			}
			_, notUnpacked := os.Stat(gc.Data.ReleaseDir(past.App))
			root, err := gc.chunks.Root(id)
			if notUnpacked == nil && (err != nil || len(gc.chunks.Missing(root.Index)) > 0) {
				gc.log.Warn("unused release files are kept, because a release has lost its index; deploy it again", "app", name)
				return true
			}
		}
	}
	return false
}

func (gc *collector) listAssets() (bundles, chunks []bundle.Name) {
	if gc.opts.Assets == nil {
		return nil, nil
	}
	return gc.opts.Assets()
}

// listNeeded returns the release folders in use or needed for a rollback (Stable, Served), and all bundles (packed releases) to keep.
func (d *Delivery) listNeeded(c *spec.Cluster) (folders map[string]bool, bundles []bundle.Name) {
	folders = make(map[string]bool)
	seen := make(map[string]bool)
	keep := func(b spec.Bundle) {
		name, err := bundle.ParseName(b.Name)
		if err == nil && !seen[b.Name] {
			seen[b.Name] = true
			bundles = append(bundles, name)
		}
	}
	var old []spec.Bundle
	for name, app := range d.Data.ListDeployed(c) {
		inUse := append(d.opts.Running(name), app.Release, app.Rollout.Stable)
		if last, ok := c.Served(name); ok {
			inUse = append(inUse, last.App.Release)
		}
		numOld := 0
		for _, past := range slices.Backward(append(slices.Clone(c.History[name]), spec.Past{App: app})) {
			switch a := past.App; {
			case a.Bundle.IsZero():
			case slices.Contains(inUse, a.Release):
				folders[d.Data.ReleaseDir(a)] = true
				keep(a.Bundle)
			case past.Refused == "" && numOld < maxKeptReleases:
				numOld++
				old = append(old, a.Bundle)
			}
		}
	}
	d.Data.AddUsedFolders(c, folders)
	if d.opts.Sources != nil {
		bundles = append(bundles, d.opts.Sources()...)
	}
	var bytes int64
	for _, b := range old {
		if bytes += b.Bytes; bytes <= maxKeptBytes {
			keep(b)
		}
	}
	return folders, bundles
}
