package assets

import (
	"cmp"
	"net/url"
	"path"
	"slices"
	"strings"
)

// ListNeighbours implements files.Assets.
func (mgr *Manager) ListNeighbours(app, encoded string) (neighbours []string, isAppFile bool) {
	name, err := url.PathUnescape(encoded)
	t := mgr.tableOf(app)
	if err != nil || t == nil || !path.IsAbs(name) {
		return nil, false
	}
	_, f := t.findFile(name)
	if f == nil || f.isOfRoot {
		return nil, false
	}
	loaded, err := mgr.awaitTable(app, name, func(t *table, _ string) (has, final bool) { return t.unloaded == 0 || !t.pending, false })
	if err == nil {
		t = loaded
	}
	for _, m := range t.serving {
		if neighbour := m.findNeighbour(name); neighbour != "" {
			neighbours = append(neighbours, (&url.URL{Path: neighbour}).EscapedPath())
		}
	}
	if len(neighbours) == 0 && t.unloaded > 0 { // none would mean that the app serves no files, and so has no say
		return []string{encoded}, true
	}
	return neighbours, true
}

// findNeighbour returns the file itself, or the one that is most like it: in its folder, of its kind and with its name before the hash,
// if possible. It is "" if workers serve no file of the release.
func (m *manifest) findNeighbour(name string) string {
	if m.findFile(name) != nil {
		return name
	}
	for dir := path.Dir(name); ; dir = path.Dir(dir) {
		found := m.findBelow(strings.TrimSuffix(dir, "/")+"/", name)
		if found != "" || dir == "/" {
			return found
		}
	}
}

// findBelow prefers a file with name's extension that is in dir itself, and among those the one that begins most like name.
func (m *manifest) findBelow(dir, name string) string {
	var inside, below string
	ext := path.Ext(name)
	first, _ := slices.BinarySearchFunc(m.files, dir, func(f assetFile, dir string) int { return strings.Compare(f.url, dir) })
	for _, f := range m.files[first:] {
		rest, isBelow := strings.CutPrefix(f.url, dir)
		if !isBelow {
			break
		}
		switch {
		case f.isOfRoot:
		case path.Ext(rest) == ext && !strings.Contains(rest, "/"):
			if inside == "" || countSameStart(f.url, name) > countSameStart(inside, name) {
				inside = f.url
			}
		case below == "" || path.Ext(rest) == ext:
			below = f.url
		}
	}
	return cmp.Or(inside, below)
}

func countSameStart(a, b string) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// IsHashed implements files.Assets. Elsewhere than in a bundler's folder, a medium with a hash is likely an upload, which can be deleted.
func (mgr *Manager) IsHashed(name string) bool {
	if _, isImmutable := cutImmutableFolder(name); isImmutable {
		return mayBePublic(name)
	}
	isBuilt := !isMedia(name) || strings.Contains(name, "/assets/")
	return isBuilt && mayBePublic(name) && rateHash(name) != noHash
}
