package assets

import (
	"context"
	"net/url"
	"path"
	"regexp"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
)

// framework describes how to recognize a web framework's build output and find its public folder. Paths are relative to the build.
type framework struct {
	output    string   // the usual name of the build's folder
	markers   []string // one of these files must exist
	publicDir string
	prefix    string // URL path of publicDir, relative to the base path
	// basePatterns are matched against the contents of baseFiles, and capture the site's base path or URL. The default is "/".
	baseFiles    []string
	basePatterns []string
}

// Output folders of the frameworks that get special handling.
const (
	nextOutput = ".next"
	nuxtOutput = ".output"
)

func knownFrameworks() []framework {
	return []framework{
		{output: nextOutput, markers: []string{"BUILD_ID"}, publicDir: "static", prefix: "/_next/static",
			baseFiles:    []string{"required-server-files.json"},
			basePatterns: []string{`"basePath":\s*"([^"]*)"`, `"assetPrefix":\s*"([^"]+)"`}},
		{output: nuxtOutput, markers: []string{"nitro.json"}, publicDir: "public",
			baseFiles:    []string{"server/chunks/*/nitro.mjs", "server/chunks/runtime.mjs", "server/index.mjs"},
			basePatterns: []string{`"?baseURL"?:\s*"([^"]*)",\s*"?build(?:Id|AssetsDir)`}},
		// SvelteKit; the base path is part of the public folder's layout.
		{output: "build", markers: []string{"client/_app/version.json", "client/*/_app/version.json"}, publicDir: "client"},
		// React Router and Remix
		{output: "build", markers: []string{"client/assets/manifest-*.js"}, publicDir: "client",
			baseFiles:    []string{"client/assets/manifest-*.js"},
			basePatterns: []string{`"url":"([^"]*)assets/manifest-`}},
		// Astro
		{output: "dist", markers: []string{"client/_astro/*"}, publicDir: "client",
			baseFiles:    []string{"server/manifest_*.mjs", "server/entry.mjs", "server/chunks/server_*.mjs"},
			basePatterns: []string{`"base":"(/[^"]*)","`}},
	}
}

// serverEntry matches a framework's server entry point or the build folder itself, and captures the build folder.
var serverEntry = regexp.MustCompile(
	`^(?:(.*?)/)??(?:server/(?:index\.m?js|entry\.mjs)|standalone/(?:.*/)?server\.js)$|^((?:.*/)?build)(?:/index\.js)?$`)

// build is a framework's output folder in a bundle (a release's packed files).
type build struct {
	framework
	dir string
}

func recognizeBuilds(index bundle.Index, folders []string) (found []build) {
	for _, dir := range folders {
		for _, f := range knownFrameworks() {
			b := build{f, dir}
			if slices.ContainsFunc(index.Files, func(file bundle.File) bool { return b.matchesAny(file.Path, b.markers) }) {
				found = append(found, b)
			}
		}
	}
	return found
}

func (b build) matchesAny(file string, patterns []string) bool {
	rel, ok := relativeTo(file, b.dir)
	return ok && slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, rel) // the patterns are valid
		return matches
	})
}

const maxBaseFiles = 8

// readPrefixes returns the URL paths of the build's public folder. They must be exact, because access rules match by URL.
func (b build) readPrefixes(ctx context.Context, reader *bundleReader, layout api.AssetLayout) (prefixes []string, err error) {
	if b.output == nuxtOutput && layout.NuxtBase != "" {
		return []string{path.Join("/", layout.NuxtBase)}, nil
	}
	var names []string
	for file := range reader.regularFiles() {
		if len(names) < maxBaseFiles && b.matchesAny(file, b.baseFiles) {
			names = append(names, file)
		}
	}
	for _, name := range names {
		text, err := reader.readSmallFile(ctx, name)
		if err != nil {
			return nil, err
		}
		for _, pattern := range b.basePatterns {
			if found := regexp.MustCompile(pattern).FindSubmatch(text); found != nil {
				if u, err := url.Parse(string(found[1])); err == nil && (len(prefixes) == 0 || path.Join("/", u.Path) != "/") {
					prefixes = append(prefixes, path.Join("/", u.Path, b.prefix))
				}
			}
		}
		if len(prefixes) > 0 {
			return slices.Compact(prefixes), nil
		}
	}
	return []string{path.Join("/", b.prefix)}, nil
}
