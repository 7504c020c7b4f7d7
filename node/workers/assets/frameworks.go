package assets

import (
	"context"
	"net/url"
	"path"
	"regexp"
	"slices"

	"meshnode/node/api"
	"meshnode/node/bundle"
)

// framework says how to recognize a build, and which of its folders the framework's own server gives to everybody. Patterns and
// folders are relative to the build.
type framework struct {
	output  string   // the usual name of the build's folder
	markers []string // one of these files must exist
	public  string
	prefix  string // of URLs, below the base
	// The group of each expression in bases, found in baseFiles, is a path or URL below which the server has prefix.
	// Without any, that is "/".
	baseFiles []string
	bases     []string
}

// Builds about which more is known.
const (
	nextOutput = ".next"
	nuxtOutput = ".output"
)

func frameworks() []framework {
	return []framework{
		{output: nextOutput, markers: []string{"BUILD_ID"}, public: "static", prefix: "/_next/static",
			baseFiles: []string{"required-server-files.json"},
			bases:     []string{`"basePath":\s*"([^"]*)"`, `"assetPrefix":\s*"([^"]+)"`}},
		{output: nuxtOutput, markers: []string{"nitro.json"}, public: "public",
			baseFiles: []string{"server/chunks/*/nitro.mjs", "server/chunks/runtime.mjs", "server/index.mjs"},
			bases:     []string{`"?baseURL"?:\s*"([^"]*)",\s*"?build(?:Id|AssetsDir)`}},
		// SvelteKit has its base in the public folder.
		{output: "build", markers: []string{"client/_app/version.json", "client/*/_app/version.json"}, public: "client"},
		// React Router and Remix
		{output: "build", markers: []string{"client/assets/manifest-*.js"}, public: "client",
			baseFiles: []string{"client/assets/manifest-*.js"},
			bases:     []string{`"url":"([^"]*)assets/manifest-`}},
		// Astro
		{output: "dist", markers: []string{"client/_astro/*"}, public: "client",
			baseFiles: []string{"server/manifest_*.mjs", "server/entry.mjs", "server/chunks/server_*.mjs"},
			bases:     []string{`"base":"(/[^"]*)","`}},
	}
}

// serverEntry matches the program by which one of the frameworks is started, or the build itself. The group is the build.
var serverEntry = regexp.MustCompile(
	`^(?:(.*?)/)??(?:server/(?:index\.m?js|entry\.mjs)|standalone/(?:.*/)?server\.js)$|^((?:.*/)?build)(?:/index\.js)?$`)

// build is the output of a framework in a bundle.
type build struct {
	framework
	dir string
}

// recognizeBuilds returns the folders that hold the build of a known framework.
func recognizeBuilds(index bundle.Index, folders []string) (found []build) {
	for _, dir := range folders {
		for _, f := range frameworks() {
			b := build{f, dir}
			if slices.ContainsFunc(index.Files, func(file bundle.File) bool { return b.matches(file.Path, b.markers) }) {
				found = append(found, b)
			}
		}
	}
	return found
}

func (b build) matches(file string, patterns []string) bool {
	inside, ok := below(file, b.dir)
	return ok && slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, inside) // the patterns are valid
		return matches
	})
}

// maxBaseFiles is how many files of a build are searched for its base.
const maxBaseFiles = 8

// readPrefixes returns the URL paths at which a build's server has its public folder. A wrong one would pass by the guards of the
// right one.
func (b build) readPrefixes(ctx context.Context, from *openBundle, layout api.AssetLayout) (prefixes []string, err error) {
	if b.output == nuxtOutput && layout.NuxtBase != "" {
		return []string{path.Join("/", layout.NuxtBase)}, nil
	}
	var names []string
	for file := range from.regularFiles() {
		if len(names) < maxBaseFiles && b.matches(file, b.baseFiles) {
			names = append(names, file)
		}
	}
	for _, name := range names {
		text, err := from.readSmallFile(ctx, name)
		if err != nil {
			return nil, err
		}
		for _, pattern := range b.bases {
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
