package assets

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"
	"strings"

	"meshnode/node/api"
	"meshnode/node/bundle"
	"meshnode/node/dataplane/files"
	"meshnode/store/spec"
)

// maxReleaseFiles is how many assets one release may have.
const maxReleaseFiles = 50_000

// manifest lists the assets of a release. It does not change.
type manifest struct {
	bundle  bundle.Name
	sources []bundle.Name // the chunks from which a new server makes the same manifest
	pieces  pieces        // of all assets, also after trimming: that server may trim otherwise
	files   []assetFile   // ordered by URL
	opaque  []string      // ordered URLs of links and shared paths: only the app knows what is there
	omitted int           // assets beyond the limit
	trimmed bool          // it lacks the files that a later release has
}

type assetFile struct {
	span
	url       string
	immutable bool
}

// rule gives the files of a folder their URLs.
type rule struct {
	prefix, dir string
	kind        ruleKind
}

type ruleKind int

const (
	rootRule ruleKind = iota
	namedRule
	frameworkRule
)

// listNamedRules returns the folders of the keys assets and root.
func listNamedRules(layout api.AssetLayout) (rules []rule) {
	for _, prefix := range slices.Sorted(maps.Keys(layout.Folders)) {
		rules = append(rules, rule{prefix, layout.Folders[prefix], namedRule})
	}
	if layout.Root != "" {
		rules = append(rules, rule{"/", layout.Root, rootRule})
	}
	return rules
}

// listRules returns the public folders of a bundle. Those that the user has named come first.
func listRules(ctx context.Context, b *openBundle, layout api.AssetLayout) (rules []rule, err error) {
	rules = listNamedRules(layout)
	for _, found := range recognizeBuilds(b.index, layout.Builds) {
		prefixes, err := found.readPrefixes(ctx, b, layout)
		if err != nil {
			return nil, err
		}
		for _, prefix := range prefixes {
			rules = append(rules, rule{prefix, path.Join(found.dir, found.public), frameworkRule})
		}
	}
	return rules, nil
}

func loadManifest(ctx context.Context, chunks Chunks, r api.AssetRelease) (*manifest, error) {
	b, err := open(ctx, chunks, r.Bundle)
	if err != nil {
		return nil, err
	}
	rules, err := listRules(ctx, b, r.Layout)
	if err != nil {
		return nil, err
	}
	m := newManifest(b, rules, r.Layout.Shared)
	if err := m.dropUnusedMedia(ctx, b); err != nil {
		return nil, err
	}
	m.sources = slices.Concat(b.root.Index, b.read.names())
	return m, nil
}

func newManifest(b *openBundle, rules []rule, shared []string) *manifest {
	m := &manifest{bundle: b.name, opaque: listOpaqueURLs(b, rules, shared)}
	bundled := findBundlerFolders(b, rules)
	for file, at := range b.regularFiles() {
		if slices.ContainsFunc(shared, func(dir string) bool { return spec.Within(file, dir) }) {
			continue
		}
		named := false
		for _, r := range rules {
			inside, ok := below(file, r.dir)
			if !ok || named && r.kind == frameworkRule || !mayBePublic(inside) { // the user knows the prefix better
				continue
			}
			named = named || r.kind == namedRule
			url := path.Join(r.prefix, inside)
			switch asset, immutable := isAsset(url, r.kind == namedRule, bundled[path.Dir(file)]); {
			case !asset:
			case len(m.files) == maxReleaseFiles:
				m.omitted++
			default: // files of root get no Cache-Control while their release runs either
				m.files = append(m.files, assetFile{at, url, immutable && r.kind != rootRule})
			}
		}
	}
	m.pieces = piecesOf(b.pieces, m.files)
	slices.SortStableFunc(m.files, func(x, y assetFile) int { return strings.Compare(x.url, y.url) })
	m.files = slices.Clone(slices.CompactFunc(m.files, func(x, y assetFile) bool { return x.url == y.url }))
	return m
}

// listOpaqueURLs returns the URLs of the links and shared paths that are in a public folder or hold one. Those of root are left
// out: its real files come first anyway, and it would hide the folders of all other rules.
func listOpaqueURLs(b *openBundle, rules []rule, shared []string) (urls []string) {
	paths := slices.Clone(shared)
	for _, f := range b.index.Files {
		if f.Link != "" {
			paths = append(paths, f.Path)
		}
	}
	for _, p := range paths {
		for _, r := range rules {
			if inside, ok := below(p, r.dir); (ok || spec.Within(r.dir, p)) && r.kind != rootRule && len(urls) < maxReleaseFiles {
				urls = append(urls, path.Join(r.prefix, inside))
			}
		}
	}
	slices.Sort(urls)
	return urls
}

// isOpaque reports whether a URL leads through a link or a shared path.
func (m *manifest) isOpaque(url string) bool {
	for ; ; url = path.Dir(url) {
		if _, found := slices.BinarySearch(m.opaque, url); found || len(url) <= 1 {
			return found
		}
	}
}

// findBundlerFolders returns the public folders that hold a hashed script, style or font.
func findBundlerFolders(b *openBundle, rules []rule) map[string]bool {
	found := make(map[string]bool)
	for file := range b.regularFiles() {
		if isCovered(rules, file) && files.IsPageCode(file) && !found[path.Dir(file)] && rateHash(file) == likelyHash {
			found[path.Dir(file)] = true
		}
	}
	return found
}

func isCovered(rules []rule, file string) bool {
	return slices.ContainsFunc(rules, func(r rule) bool {
		_, ok := below(file, r.dir)
		return ok
	})
}

// piecesOf returns the pieces that hold any of the files.
func piecesOf(all pieces, wanted []assetFile) (some pieces) {
	for _, f := range wanted {
		some = append(some, all.holding(f.span)...)
	}
	slices.SortFunc(some, func(x, y piece) int { return cmp.Compare(x.offset, y.offset) })
	return slices.Clone(slices.Compact(some))
}

// find returns the asset with a URL, or nil.
func (m *manifest) find(url string) *assetFile {
	i, found := slices.BinarySearchFunc(m.files, url, func(f assetFile, url string) int { return strings.Compare(f.url, url) })
	if !found {
		return nil
	}
	return &m.files[i]
}

// trim returns the manifest without the files of releases that are kept for longer.
func (m *manifest) trim(later []*manifest) *manifest {
	trimmed := *m
	trimmed.trimmed, trimmed.files, trimmed.opaque = true, nil, nil
	for _, f := range m.files {
		if !slices.ContainsFunc(later, func(l *manifest) bool { return l.find(f.url) != nil }) {
			trimmed.files = append(trimmed.files, f)
		}
	}
	trimmed.files = slices.Clone(trimmed.files)
	return &trimmed
}

func (m *manifest) countBytes() (sum int64) {
	for _, f := range m.files {
		sum += f.size
	}
	return sum
}
