package assets

import (
	"context"
	"encoding/json"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"meshnode/node/api"
	"meshnode/store/spec"
)

const (
	// maxReported is how many prefixes, and how many unlisted folders, a report names.
	maxReported   = 3
	maxReportTime = 10 * time.Second
)

// Routes are the operations that this package answers for operators.
func (k *Keeper) Routes() []api.Route {
	return []api.Route{api.OpAssets.By(func(ctx context.Context, r api.Request, _ api.None) (api.AssetReport, error) {
		c := k.o.Cluster.State()
		if !c.Apps.Has(r.App) {
			return api.AssetReport{}, api.Errorf(api.CodeNotFound, "see: meshnode list", "there is no app %s", r.App)
		}
		ctx, cancel := context.WithTimeout(ctx, maxReportTime)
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
	layout, scripts := layoutOf(app), listScripts(app)
	var contested []string
	layout.Builds, contested = findBuilds(c, app)
	rules, err := listRules(ctx, b, layout)
	if err != nil {
		return report, err
	}
	m, builds := newManifest(b, rules, layout.Shared), recognizeBuilds(b.index, layout.Builds)
	report.Prefixes, report.Files, report.Omitted = listPrefixes(m), len(m.files), m.omitted
	if others := recognizeBuilds(b.index, contested); len(others) > 0 && len(m.files) == 0 && !isSureOfAnother(c, app, others[0]) {
		prefixes, err := others[0].readPrefixes(ctx, b, layout)
		if err != nil {
			return report, err
		}
		report.Unlisted = map[string]string{prefixes[0]: path.Join(others[0].dir, others[0].public)}
	} else if !app.Serves() {
		report.Unlisted = findUnlisted(b, slices.Concat(rules, listRivalRules(c, app)), append(others, builds...), scripts)
	}
	for _, prefix := range slices.Sorted(maps.Keys(app.Web.Assets.Folders)) {
		isBelow := func(f assetFile) bool { return strings.HasPrefix(f.url, strings.TrimSuffix(prefix, "/")+"/") }
		if dir, deployed := layout.Folders[prefix]; !deployed || !slices.ContainsFunc(m.files, isBelow) {
			report.EmptyPrefixes = append(report.EmptyPrefixes, prefix)
		} else if holdsAny(dir, scripts) {
			report.ProgramPrefixes = append(report.ProgramPrefixes, prefix)
		}
	}
	if former, ok := c.Served(app.Name); ok && !former.App.Bundle.IsZero() && former.App.Bundle.Name != app.Bundle.Name {
		report.GivenUp = listGivenUp(describeRelease(former.App), describeRelease(app))
		report.ActionsKeyChanged = hasOtherActionsKey(ctx, b, builds, former.App.Bundle.Name)
	}
	return report, nil
}

// isSureOfAnother reports whether a build is known to be that of another app.
func isSureOfAnother(c *spec.Cluster, app spec.App, b build) bool {
	return slices.ContainsFunc(listRivals(c, app), func(rival spec.App) bool {
		return claimBuilds(rival)[b.dir] || layoutOf(rival).Root == path.Join(b.dir, b.public)
	})
}

// listRivalRules returns the folders that other apps of the project name. A hint must not offer them to this app.
func listRivalRules(c *spec.Cluster, app spec.App) (rules []rule) {
	for _, rival := range listRivals(c, app) {
		rules = append(rules, listNamedRules(layoutOf(rival))...)
	}
	return rules
}

// listScripts returns the files of the bundle that an app's command names.
func listScripts(app spec.App) (scripts []string) {
	for _, word := range app.Command {
		if inside, ok := inBundle(word); ok && !app.Serves() {
			scripts = append(scripts, inside)
		}
	}
	return scripts
}

func holdsAny(dir string, files []string) bool {
	return slices.ContainsFunc(files, func(file string) bool {
		_, inside := below(file, dir)
		return inside
	})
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

// webRoot matches the beginning of a folder that its URL usually lacks.
var webRoot = regexp.MustCompile(`^(.*/)?(public|dist|build|client|out|www|browser)(/|$)`)

// findUnlisted returns the innermost folders with hashed scripts or styles that no rule covers, by their likely prefixes. One with an
// index.js or the app's script is taken for server code.
func findUnlisted(b *openBundle, rules []rule, builds []build, scripts []string) map[string]string {
	hashed := make(map[string]bool)
	for file := range b.regularFiles() {
		inBuild := slices.ContainsFunc(builds, func(found build) bool { return found.dir == "." || spec.Within(file, found.dir) })
		switch ending := path.Ext(file); {
		case strings.Contains(file, "node_modules/") || inBuild || isCovered(rules, file):
		case path.Base(file) == "index.js" || path.Base(file) == "index.mjs":
			scripts = append(scripts, file)
		case (ending == ".js" || ending == ".css") && !notForBrowsers.MatchString(file) && rateHash(file) == likelyHash:
			hashed[path.Dir(file)] = true
		}
	}
	found, dirs := make(map[string]string), slices.Sorted(maps.Keys(hashed))
	for _, dir := range dirs {
		if len(found) < maxReported && dir != "." && !holdsAny(dir, scripts) && !holdsAny(dir, dirs) {
			found["/"+webRoot.ReplaceAllString(dir, "")] = dir
		}
	}
	return found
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
