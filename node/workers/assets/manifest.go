package assets

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/node/traffic/dataplane/files"
	"meshnode/store/spec"
)

const maxReleaseFiles = 50_000

// manifest is an immutable list of a release's assets and their positions in its bundle (packed files, split into chunks).
type manifest struct {
	bundle  bundle.Name
	sources []bundle.Name // chunks that a new server needs to rebuild this manifest
	refs    chunkRefs     // chunks of all assets, even trimmed ones, which a peer may need
	files   []assetFile   // ordered by URL
	opaque  []string      // sorted URLs of symlinks and shared paths, whose contents are not in the bundle
	omitted int           // assets beyond the limit
	trimmed bool          // files that a later release also has were removed
}

type assetFile struct {
	span
	url       string
	immutable bool // browsers may cache it forever
	isOfRoot  bool // the node has served it, and no worker
}

type folderRule struct {
	urlPrefix, dir string
	kind           ruleKind
}

type ruleKind int

const (
	rootKeyRule ruleKind = iota // config key "root"; the others stand for the key "assets" and a detected build
	assetsKeyRule
	frameworkRule
)

func listConfiguredRules(layout api.AssetLayout) (rules []folderRule) {
	for _, prefix := range slices.Sorted(maps.Keys(layout.Folders)) {
		rules = append(rules, folderRule{prefix, layout.Folders[prefix], assetsKeyRule})
	}
	if layout.Root != "" {
		rules = append(rules, folderRule{"/", layout.Root, rootKeyRule})
	}
	return rules
}

// listRules returns the rules for all public folders of a bundle, configured ones first.
func listRules(ctx context.Context, b *bundleReader, layout api.AssetLayout) (rules []folderRule, err error) {
	rules = listConfiguredRules(layout)
	for _, found := range recognizeBuilds(b.index, layout.Builds) {
		prefixes, err := found.readPrefixes(ctx, b, layout)
		if err != nil {
			return nil, err
		}
		for _, prefix := range prefixes {
			rules = append(rules, folderRule{prefix, path.Join(found.dir, found.publicDir), frameworkRule})
		}
	}
	return rules, nil
}

func loadManifest(ctx context.Context, chunks Chunks, r api.AssetRelease) (*manifest, error) {
	b, err := newBundleReader(ctx, chunks, r.Bundle)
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
	m.sources = slices.Concat(b.root.Index, b.usedRefs.uniqueNames())
	return m, nil
}

func newManifest(b *bundleReader, rules []folderRule, shared []string) *manifest {
	m := &manifest{bundle: b.name, opaque: listOpaqueURLs(b, rules, shared)}
	bundled := findBundlerFolders(b, rules)
	for file, extent := range b.regularFiles() {
		if slices.ContainsFunc(shared, func(dir string) bool { return spec.Within(file, dir) }) {
			continue
		}
		configured := false
		for _, r := range rules {
			rel, ok := relativeTo(file, r.dir)
			if !ok ||
				(configured && r.kind == frameworkRule) ||
				!mayBePublic(rel) { // a configured prefix overrides a detected one
				continue
			}
			configured = configured || r.kind == assetsKeyRule
			url := path.Join(r.urlPrefix, rel)
			switch asset, immutable := isAsset(url, r.kind == assetsKeyRule, bundled[path.Dir(file)]); {
			case !asset:
			case len(m.files) == maxReleaseFiles:
				m.omitted++
			default: // files under "root" never get Cache-Control, in any release
				m.files = append(m.files, assetFile{extent, url, immutable && r.kind != rootKeyRule, r.kind == rootKeyRule})
			}
		}
	}
	m.refs = chunksOf(b.refs, m.files)
	slices.SortStableFunc(m.files, func(x, y assetFile) int { return strings.Compare(x.url, y.url) })
	m.files = slices.Clone(slices.CompactFunc(m.files, func(x, y assetFile) bool { return x.url == y.url }))
	return m
}

// listOpaqueURLs returns the URLs of symlinks and shared paths that lie in or contain a public folder. The root rule is skipped: its files
// on disk take precedence anyway, and it would shadow the folders of all other rules.
func listOpaqueURLs(b *bundleReader, rules []folderRule, shared []string) (urls []string) {
	paths := slices.Clone(shared)
	for _, f := range b.index.Files {
		if f.Link != "" {
			paths = append(paths, f.Path)
		}
	}
	for _, p := range paths {
		for _, r := range rules {
			if rel, ok := relativeTo(p, r.dir); (ok || spec.Within(r.dir, p)) &&
				r.kind != rootKeyRule &&
				len(urls) < maxReleaseFiles {
				urls = append(urls, path.Join(r.urlPrefix, rel))
			}
		}
	}
	slices.Sort(urls)
	return urls
}

// isOpaque reports whether a URL leads through a symlink or a shared path (a path that outlasts releases).
func (m *manifest) isOpaque(url string) bool {
	for ; ; url = path.Dir(url) {
		if _, found := slices.BinarySearch(m.opaque, url); found || len(url) <= 1 {
			return found
		}
	}
}

// findBundlerFolders returns the public folders that hold a hashed script, style or font.
func findBundlerFolders(b *bundleReader, rules []folderRule) map[string]bool {
	found := make(map[string]bool)
	for file := range b.regularFiles() {
		if isCovered(rules, file) &&
			files.IsPageCode(file) &&
			!found[path.Dir(file)] &&
			rateHash(file) == likelyHash {
			found[path.Dir(file)] = true
		}
	}
	return found
}

func isCovered(rules []folderRule, file string) bool {
	return slices.ContainsFunc(rules, func(r folderRule) bool {
		_, ok := relativeTo(file, r.dir)
		return ok
	})
}

func chunksOf(all chunkRefs, wanted []assetFile) (refs chunkRefs) {
	for _, f := range wanted {
		refs = append(refs, all.findOverlapping(f.span)...)
	}
	slices.SortFunc(refs, func(x, y chunkRef) int { return cmp.Compare(x.offset, y.offset) })
	return slices.Clone(slices.Compact(refs))
}

func (m *manifest) findFile(url string) *assetFile {
	i, found := slices.BinarySearchFunc(m.files, url, func(f assetFile, url string) int { return strings.Compare(f.url, url) })
	if !found {
		return nil
	}
	return &m.files[i]
}

// withoutFilesOf returns a trimmed copy of m without the files that are also in the later manifests, which outlive m.
func (m *manifest) withoutFilesOf(later []*manifest) *manifest {
	trimmed := *m
	trimmed.trimmed, trimmed.files, trimmed.opaque = true, nil, nil
	for _, f := range m.files {
		if !slices.ContainsFunc(later, func(l *manifest) bool { return l.findFile(f.url) != nil }) {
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
