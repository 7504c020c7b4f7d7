package assets

import (
	"context"
	"encoding/json"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/api"
	"meshnode/store/spec"
)

// maxReported is how many prefixes, and how many unlisted folders, a report names.
const maxReported = 3

// Routes are the operations that this package answers for operators.
func (k *Keeper) Routes() []api.Route {
	return []api.Route{api.OpAssets.By(func(ctx context.Context, r api.Request, _ api.None) (api.AssetReport, error) {
		c := k.o.Cluster.State()
		if !c.Apps.Has(r.App) {
			return api.AssetReport{}, api.Errorf(api.CodeNotFound, "see: meshnode list", "there is no app %s", r.App)
		}
		ctx, cancel := context.WithTimeout(ctx, maxFetchTime)
		defer cancel()
		report, err := makeReport(ctx, k.o.Chunks, c, c.Apps.Named(r.App))
		if err != nil {
			return report, api.Errorf(api.CodeFailed, "try again", "the files of %s cannot be read: %v", r.App, err)
		}
		return report, nil
	})}
}

func makeReport(ctx context.Context, chunks Chunks, c *spec.Cluster, app spec.App) (api.AssetReport, error) {
	report := api.AssetReport{Bundle: app.Bundle.Name, KeepSeconds: app.Web.Assets.KeepTime().Seconds(), MaxReleases: maxFormerReleases,
		Prefixes: []string{}}
	if app.Bundle.IsZero() {
		return report, nil
	}
	b, err := open(ctx, chunks, app.Bundle.Name)
	if err != nil {
		return report, err
	}
	layout := layoutOf(app)
	layout.Builds = findBuilds(c, app)
	rules, err := listRules(ctx, b, layout)
	if err != nil {
		return report, err
	}
	m, builds := newManifest(b, rules, layout.Shared), recognizeBuilds(b.index, layout)
	report.Prefixes, report.Files, report.Omitted = listPrefixes(m), len(m.files), m.omitted
	if !app.Serves() {
		report.Unlisted = findUnlisted(b, rules, builds)
	}
	for _, prefix := range slices.Sorted(maps.Keys(app.Web.Assets.Folders)) {
		isBelow := func(f assetFile) bool { return strings.HasPrefix(f.url, strings.TrimSuffix(prefix, "/")+"/") }
		if _, deployed := layout.Folders[prefix]; !deployed || !slices.ContainsFunc(m.files, isBelow) {
			report.EmptyPrefixes = append(report.EmptyPrefixes, prefix)
		}
	}
	if former, ok := c.Served(app.Name); ok && !former.App.Bundle.IsZero() && former.App.Bundle.Name != app.Bundle.Name {
		report.ActionsKeyChanged = hasOtherActionsKey(ctx, b, builds, former.App.Bundle.Name)
	}
	return report, nil
}

// listPrefixes returns the folders of URLs that have assets, without those inside another.
func listPrefixes(m *manifest) []string {
	all := make(map[string]bool)
	for _, f := range m.files {
		prefix, ok := cutImmutableFolder(f.url)
		if !ok {
			prefix, _ = path.Split(f.url)
		}
		all[prefix] = true
	}
	for {
		outer := keepOutermost(slices.Collect(maps.Keys(all)))
		if len(outer) <= maxReported {
			return outer
		}
		clear(all)
		for _, prefix := range outer {
			parent, _ := path.Split(strings.TrimSuffix(prefix, "/"))
			all[parent] = true
		}
	}
}

// keepOutermost sorts folders that end with a slash, and removes those inside another.
func keepOutermost(folders []string) []string {
	outer := []string{}
	for _, folder := range slices.Sorted(slices.Values(folders)) {
		if n := len(outer); n == 0 || !strings.HasPrefix(folder, outer[n-1]) {
			outer = append(outer, folder)
		}
	}
	return outer
}

// notForBrowsers matches folders that hold packages or server code. A hint must not talk anybody into publishing them.
var notForBrowsers = regexp.MustCompile(`(^|/)(\.[^/]*|node_modules|vendor|server|ssr|migrations|tests?|coverage)/`)

// namedWithHash is stricter than rateHash, because a hint about lib/oauth2client.js would come with every deploy.
var namedWithHash = regexp.MustCompile(`[^/][-.]([\w-]{8}|[0-9a-f]{9,64})(\.chunk)?\.(js|css)$`)

// findUnlisted returns the folders with hashed scripts or styles that no rule covers.
func findUnlisted(b *openBundle, rules []rule, builds []build) []string {
	found := make(map[string]bool)
	for file := range b.regularFiles() {
		dir := path.Dir(file)
		if dir == "." || strings.Contains(file, "node_modules/") || isCovered(rules, file) || !namedWithHash.MatchString(file) {
			continue
		}
		inBuild := slices.ContainsFunc(builds, func(found build) bool { return found.dir == "." || spec.Within(file, found.dir) })
		if !inBuild && !notForBrowsers.MatchString(file) && rateHash(file) == likelyHash {
			found[dir+"/"] = true
		}
	}
	outer := keepOutermost(slices.Collect(maps.Keys(found)))
	for i := range outer {
		outer[i] = strings.TrimSuffix(outer[i], "/")
	}
	return outer[:min(len(outer), maxReported)]
}

// actionsManifest is server/server-reference-manifest.json of a build of Next.js.
type actionsManifest struct {
	Node map[string]json.RawMessage `json:"node"`
	Edge map[string]json.RawMessage `json:"edge"`
	Key  string                     `json:"encryptionKey"`
}

func readActions(ctx context.Context, b *openBundle, dir string) (m actionsManifest) {
	if text, err := b.readSmallFile(ctx, path.Join(dir, "server/server-reference-manifest.json")); err == nil {
		_ = json.Unmarshal(text, &m) // what cannot be read causes no warning
	}
	return m
}

// hasOtherActionsKey reports whether a former release had server actions whose key the present one does not have.
func hasOtherActionsKey(ctx context.Context, b *openBundle, builds []build, formerBundle string) bool {
	i := slices.IndexFunc(builds, func(found build) bool { return found.output == nextOutput })
	if i < 0 {
		return false
	}
	former, err := open(ctx, b.chunks, formerBundle)
	if err != nil {
		return false
	}
	was, is := readActions(ctx, former, builds[i].dir), readActions(ctx, b, builds[i].dir)
	return len(was.Node)+len(was.Edge) > 0 && was.Key != "" && is.Key != "" && was.Key != is.Key
}
