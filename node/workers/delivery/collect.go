package delivery

import (
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/bundle"
	"meshnode/store/spec"
)

// What is kept of former releases that nobody runs, beside the last that served: so many of an app (count), and so much of all together (bytes).
const (
	keptReleases = 5
	keptBytes    = 5 << 30
)

// collect removes the files of releases that are not needed any more.
func (d *collector) collect(c *spec.Cluster) {
	if c.ID == "" {
		return
	}
	d.collecting.Lock()
	defer d.collecting.Unlock()
	folders, bundles := d.needed(c)
	all, _ := filepath.Glob(filepath.Join(d.o.Folder, releasesFolder, "*", "*"))
	for _, path := range all {
		switch dir := strings.TrimSuffix(path, filepath.Ext(path)); {
		case path == dir+retiredSuffix:
			if !d.donors[dir] { // a former run of the node has left it
				d.remove(c, dir)
			}
		case folders[dir] || d.wanted(dir):
		case path != dir: // half unpacked
			d.removeAll(path)
		case d.retire(dir):
			d.remove(c, dir)
		}
	}
	d.clearLedgers()
	d.left.clearLeft()
	whole, chunks := d.listAssets()
	freed, err := d.depot.Collect(append(bundles, whole...), chunks...)
	if err != nil {
		d.log.Warn("files that nobody needs are not removed", "err", err)
	} else if freed > 0 {
		d.log.Info("the files of former releases are removed")
	}
}

func (d *collector) listAssets() (bundles, chunks []bundle.Name) {
	if d.o.Assets == nil {
		return nil, nil
	}
	return d.o.Assets()
}

// needed are the folders of releases that run here or are gone back to at once, and all bundles that are kept.
func (d *Delivery) needed(c *spec.Cluster) (folders map[string]bool, bundles []bundle.Name) {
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
	for name, app := range d.deployedIn(c) {
		inUse := append(d.o.Running(name), app.Release, app.Rollout.Stable)
		if last, ok := c.Served(name); ok {
			inUse = append(inUse, last.App.Release)
		}
		further := 0
		for _, past := range slices.Backward(append(slices.Clone(c.History[name]), spec.Past{App: app})) {
			switch a := past.App; {
			case a.Bundle.IsZero():
			case slices.Contains(inUse, a.Release):
				folders[d.folder(a)] = true
				keep(a.Bundle)
			case past.Refused == "" && further < keptReleases:
				further++
				old = append(old, a.Bundle)
			}
		}
	}
	d.handOvers.stillUsed(c, folders)
	if d.o.Sources != nil {
		bundles = append(bundles, d.o.Sources()...)
	}
	var bytes int64
	for _, b := range old {
		if bytes += b.Bytes; bytes <= keptBytes {
			keep(b)
		}
	}
	return folders, bundles
}
