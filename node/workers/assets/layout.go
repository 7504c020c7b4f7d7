package assets

import (
	"maps"
	"path"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// bundlePath strips the spec.InRelease placeholder (the root of a release's files) from a configured path. It fails for other paths.
func bundlePath(p string) (string, bool) {
	if p = path.Clean(p); !spec.Within(p, spec.InRelease) {
		return "", false
	}
	return path.Clean("./" + p[len(spec.InRelease):]), true
}

func relativeTo(p, dir string) (string, bool) {
	if dir == "." {
		return p, true
	}
	if len(p) > len(dir) && p[len(dir)] == '/' && strings.HasPrefix(p, dir) {
		return p[len(dir)+1:], true
	}
	return "", false
}

// layoutOf returns the public folders and related settings from an app's configuration. findBuilds supplies the Builds field.
func layoutOf(app spec.App) api.AssetLayout {
	layout := api.AssetLayout{Shared: app.Bundle.SharedPaths, Folders: make(map[string]string), NuxtBase: app.Env["NUXT_APP_BASE_URL"]}
	if layout.Root, _ = bundlePath(app.Web.Root); app.IsFileServer() && layout.Root == "" {
		layout.Root, _ = bundlePath(app.Command[len(app.Command)-1])
	}
	for prefix, dir := range app.Web.Assets.Folders {
		if rel, ok := bundlePath(dir); ok {
			layout.Folders[prefix] = rel
		}
	}
	return layout
}

const maxCommandWords = 12

// buildCandidates holds the folders that may contain an app's build output. The value is true if the app's command confirms it.
type buildCandidates map[string]bool

func guessBuilds(app spec.App) buildCandidates {
	dirs := make(buildCandidates)
	dir, ok := bundlePath(app.Dir)
	if !ok || app.IsFileServer() {
		return dirs
	}
	bases, confirmed := []string{dir}, []string{}
	for _, word := range app.Command[:min(len(app.Command), maxCommandWords)] {
		rel, ok := bundlePath(word)
		if !path.IsAbs(word) && !strings.HasPrefix(word, "-") {
			rel, ok = bundlePath(path.Join(app.Dir, word))
		}
		if !ok || strings.Contains("/"+rel, "/node_modules/") {
			continue
		}
		bases = append(bases, rel, path.Dir(rel))
		if found := serverEntry.FindStringSubmatch(rel); found != nil {
			confirmed = append(confirmed, path.Clean(found[1]+found[2]))
		}
	}
	dirs[dir] = false
	runsNext := slices.ContainsFunc(app.Command, func(word string) bool { return path.Base(word) == "next" })
	for _, base := range bases {
		for _, f := range knownFrameworks() {
			dirs[path.Join(base, f.output)] = f.output == nextOutput && (runsNext || strings.Contains("/"+base+"/", "/.next/standalone/"))
		}
	}
	for _, build := range confirmed {
		dirs[build] = true
	}
	return dirs
}

// findBuilds returns the folders that may hold an app's build, and the folders excluded because they may belong to a sibling app. The
// scripts of a password-protected app must not be served through another app.
func findBuilds(c *spec.Cluster, app spec.App) (builds, contested []string) {
	dirs := guessBuilds(app)
	if len(dirs) == 0 {
		return nil, nil
	}
	for _, sibling := range listSiblings(c, app) {
		siblingBuilds, root := guessBuilds(sibling), layoutOf(sibling).Root
		for dir, confirmed := range dirs {
			_, claimed := siblingBuilds[dir]
			if _, holdsRoot := relativeTo(root, dir); !confirmed &&
				(claimed || (root != "" && holdsRoot)) {
				delete(dirs, dir)
				contested = append(contested, dir)
			}
		}
	}
	slices.Sort(contested)
	return slices.Sorted(maps.Keys(dirs)), contested
}

// listSiblings returns the project's other apps that accept connections.
func listSiblings(c *spec.Cluster, app spec.App) (siblings []spec.App) {
	add := func(other spec.App) {
		hasClients := other.Web.IsHTTP() || (other.Service.IsZero() && len(other.Addresses()) > 0) // a database serves no pages
		if hasClients &&
			other.Name != app.Name &&
			!other.Bundle.IsZero() &&
			other.Bundle.Project == app.Bundle.Project {
			siblings = append(siblings, other)
		}
	}
	if d, ok := c.Deploying(app.Name); ok { // include the apps that a running deploy is about to create (Want)
		for _, item := range d.Items {
			if item.Want != nil {
				add(*item.Want)
			}
		}
	}
	for _, other := range c.Apps.All() {
		add(other)
	}
	return siblings
}
