package assets

import (
	"context"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

const (
	// maxReported limits a report's URL prefixes, and its unlisted folders (which seem to hold assets but are not configured as public).
	maxReported   = 3
	reportTimeout = 10 * time.Second
)

// Routes returns the operator API routes that report which assets of an app are kept across deploys, and try a static site.
func (mgr *Manager) Routes() []api.Route {
	return []api.Route{api.OpAssets.Handle(func(ctx context.Context, r api.Request, _ api.None) (api.AssetReport, error) {
		c := mgr.opts.Cluster.State()
		if !c.Apps.Has(r.App) {
			return api.AssetReport{}, api.Errorf(api.CodeNotFound, "see: meshnode list", "there is no app %s", r.App)
		}
		ctx, cancel := context.WithTimeout(ctx, reportTimeout)
		defer cancel()
		report, err := makeReport(ctx, mgr.opts.Chunks, c, c.Apps.Get(r.App))
		if err != nil {
			return report, api.Errorf(api.CodeFailed, "try again", "the files of %s cannot be read: %v", r.App, err)
		}
		return report, nil
	}), api.OpTryFiles.Handle(mgr.handleTrial), api.OpFindFiles.Handle(mgr.handleFindFiles),
		api.OpActionsKey.Handle(mgr.handleActionsKey)}
}

func makeReport(ctx context.Context, chunks Chunks, c *spec.Cluster, app spec.App) (api.AssetReport, error) {
	report := api.AssetReport{Bundle: app.Bundle.Name, KeepSeconds: app.Web.Assets.KeepTime().Seconds(), MaxReleases: maxOldReleases,
		Prefixes: []string{}}
	if app.Bundle.IsZero() {
		return report, nil
	}
	b, err := newBundleReader(ctx, chunks, app.Bundle.Name)
	if err != nil {
		return report, err
	}
	layout, scripts := layoutOf(app), listCommandFiles(app)
	var ambiguousDirs []string
	layout.Builds, ambiguousDirs = findBuilds(c, app)
	rules, err := listRules(ctx, b, layout)
	if err != nil {
		return report, err
	}
	m, builds := newManifest(b, rules, layout.Shared), recognizeBuilds(b.index, layout.Builds)
	report.Prefixes, report.Files, report.Omitted = listPrefixes(m), len(m.files), m.omitted
	// If the only build found may equally belong to a sibling (another app of the project), suggest configuring it explicitly.
	if others := recognizeBuilds(b.index, ambiguousDirs); len(others) > 0 && len(m.files) == 0 && !belongsToSibling(c, app, others[0]) {
		prefixes, err := others[0].readPrefixes(ctx, b, layout)
		if err != nil {
			return report, err
		}
		report.Unlisted = map[string]string{prefixes[0]: path.Join(others[0].dir, others[0].publicDir)}
	} else if !app.IsFileServer() {
		report.Unlisted = findUnlisted(b, slices.Concat(rules, listSiblingRules(c, app)), append(others, builds...), scripts)
	}
	for _, prefix := range slices.Sorted(maps.Keys(app.Web.Assets.Folders)) {
		isBelow := func(f assetFile) bool { return strings.HasPrefix(f.url, strings.TrimSuffix(prefix, "/")+"/") }
		if dir, deployed := layout.Folders[prefix]; !deployed || !slices.ContainsFunc(m.files, isBelow) {
			report.EmptyPrefixes = append(report.EmptyPrefixes, prefix)
		} else if containsAny(dir, scripts) {
			report.ProgramPrefixes = append(report.ProgramPrefixes, prefix)
		}
	}
	if prev, ok := c.Served(app.Name); ok && !prev.App.Bundle.IsZero() && prev.App.Bundle.Name != app.Bundle.Name {
		report.Dropped = listLostConditions(describeRelease(prev.App), describeRelease(app))
		report.ActionsKeyChanged = actionsKeyChanged(ctx, b, builds, prev.App.Bundle.Name)
	}
	return report, nil
}

func belongsToSibling(c *spec.Cluster, app spec.App, b build) bool {
	return slices.ContainsFunc(listSiblings(c, app), func(sibling spec.App) bool {
		return guessBuilds(sibling)[b.dir] || layoutOf(sibling).Root == path.Join(b.dir, b.publicDir)
	})
}

// listSiblingRules returns the public folders configured by the project's other apps. The report must not suggest them for this app.
func listSiblingRules(c *spec.Cluster, app spec.App) (rules []folderRule) {
	for _, sibling := range listSiblings(c, app) {
		rules = append(rules, listConfiguredRules(layoutOf(sibling))...)
	}
	return rules
}

func listCommandFiles(app spec.App) (scripts []string) {
	for _, word := range app.Command {
		if rel, ok := bundlePath(word); ok && !app.IsFileServer() {
			scripts = append(scripts, rel)
		}
	}
	return scripts
}

func containsAny(dir string, files []string) bool {
	return slices.ContainsFunc(files, func(file string) bool {
		_, inside := relativeTo(file, dir)
		return inside
	})
}

// listPrefixes returns the outermost URL folders that have assets, moving up to their parents until at most maxReported remain.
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

// keepOutermost sorts folders, which must end in a slash, and removes nested ones.
func keepOutermost(folders []string) []string {
	outer := []string{}
	for _, folder := range slices.Sorted(slices.Values(folders)) {
		if n := len(outer); n == 0 || !strings.HasPrefix(folder, outer[n-1]) {
			outer = append(outer, folder)
		}
	}
	return outer
}

// privateFolder matches folders of packages or server code. The report must never suggest publishing them.
var privateFolder = regexp.MustCompile(`(^|/)(\.[^/]*|node_modules|vendor|server|ssr|migrations|tests?|coverage)/`)

// webRoot matches the leading part of a folder path that usually does not appear in URLs.
var webRoot = regexp.MustCompile(`^(.*/)?(public|dist|build|client|out|www|browser)(/|$)`)

// findUnlisted returns the innermost folders with hashed scripts or styles that no rule covers, keyed by likely URL prefix. A folder
// containing an index.js or the app's script is assumed to be server code.
func findUnlisted(b *bundleReader, rules []folderRule, builds []build, scripts []string) map[string]string {
	hashed := make(map[string]bool)
	for file := range b.regularFiles() {
		inBuild := slices.ContainsFunc(builds, func(found build) bool { return found.dir == "." || spec.Within(file, found.dir) })
		switch ext := path.Ext(file); {
		case strings.Contains(file, "node_modules/") || inBuild || isCovered(rules, file):
		case path.Base(file) == "index.js" || path.Base(file) == "index.mjs":
			scripts = append(scripts, file)
		case (ext == ".js" || ext == ".css") &&
			!privateFolder.MatchString(file) &&
			rateHash(file) == likelyHash:
			hashed[path.Dir(file)] = true
		}
	}
	found, dirs := make(map[string]string), slices.Sorted(maps.Keys(hashed))
	for _, dir := range dirs {
		if len(found) < maxReported &&
			dir != "." &&
			!containsAny(dir, scripts) &&
			!containsAny(dir, dirs) {
			found["/"+webRoot.ReplaceAllString(dir, "")] = dir
		}
	}
	return found
}
