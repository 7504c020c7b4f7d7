package assets

import (
	"path"
	"slices"
	"strings"

	"meshnode/node/api"
	"meshnode/store/spec"
)

// framework says how to recognize a build, and which of its folders the framework's own server gives to everybody.
type framework struct {
	output  string   // the usual name of the build's folder
	markers []string // patterns of files in it, one of which must exist
	public  string
	prefix  string // of URLs
}

// nextOutput is the build of Next.js, which also says where its URLs begin.
const nextOutput = ".next"

func frameworks() []framework {
	return []framework{
		{nextOutput, []string{"BUILD_ID"}, "static", "/_next/static"},
		{".output", []string{"nitro.json"}, "public", "/"},                                           // Nuxt
		{"build", []string{"client/_app/version.json", "client/*/_app/version.json"}, "client", "/"}, // SvelteKit
		{"build", []string{"client/assets/manifest-*.js"}, "client", "/"},                            // React Router and Remix
		{"dist", []string{"client/_astro/*"}, "client", "/"},                                         // Astro
	}
}

// inBundle returns a path of the configuration relative to the top of its bundle.
func inBundle(p string) (string, bool) {
	if p = path.Clean(p); !spec.Within(p, spec.InRelease) {
		return "", false
	}
	return path.Clean("./" + p[len(spec.InRelease):]), true
}

// below returns a path of a bundle relative to a folder in it.
func below(p, dir string) (string, bool) {
	if dir == "." {
		return p, true
	}
	if len(p) > len(dir) && p[len(dir)] == '/' && strings.HasPrefix(p, dir) {
		return p[len(dir)+1:], true
	}
	return "", false
}

// layoutOf returns what an app's own keys say. findBuilds has the rest.
func layoutOf(app spec.App) api.AssetLayout {
	layout := api.AssetLayout{Shared: app.Bundle.SharedPaths, Folders: make(map[string]string)}
	if layout.Root, _ = inBundle(app.Web.Root); app.Serves() && layout.Root == "" {
		layout.Root, _ = inBundle(app.Command[len(app.Command)-1])
	}
	for prefix, dir := range app.Web.Assets.Folders {
		if inside, ok := inBundle(dir); ok {
			layout.Folders[prefix] = inside
		}
	}
	return layout
}

// maxCommandWords is how many words of a command are taken for possible paths.
const maxCommandWords = 12

// findBuilds returns the folders that may hold the build which an app runs. Several apps can share a folder, and one with a password
// must not have its scripts served by the other.
func findBuilds(c *spec.Cluster, app spec.App) (builds []string) {
	dir, ok := inBundle(app.Dir)
	if !ok || app.Serves() {
		return nil
	}
	homes := []string{dir}
	for _, word := range app.Command[:min(len(app.Command), maxCommandWords)] {
		inside, ok := inBundle(word)
		if !path.IsAbs(word) && !strings.HasPrefix(word, "-") {
			inside, ok = inBundle(path.Join(app.Dir, word))
		}
		if !ok || strings.Contains("/"+inside, "/node_modules/") {
			continue
		}
		homes = append(homes, inside, path.Dir(inside))
		for at := inside; at != "."; at = path.Dir(at) { // the program is part of the build
			builds = append(builds, at)
		}
	}
	alone := !hasRival(c, app)
	for _, home := range homes {
		for _, f := range frameworks() {
			if alone || f.output == nextOutput && (runsNext(app) || strings.Contains("/"+home+"/", "/.next/standalone/")) {
				builds = append(builds, path.Join(home, f.output))
			}
		}
	}
	if alone {
		builds = append(builds, dir)
	}
	return slices.Compact(slices.Sorted(slices.Values(builds)))
}

func runsNext(app spec.App) bool {
	return slices.ContainsFunc(app.Command, func(word string) bool { return path.Base(word) == "next" })
}

// hasRival reports whether another app in the same folder may be the one that serves pages.
func hasRival(c *spec.Cluster, app spec.App) bool {
	isRival := func(other spec.App) bool {
		return other.Name != app.Name && other.Dir == app.Dir && other.Bundle.Project == app.Bundle.Project && !other.Serves() &&
			(other.Web.HTTP() || runsNext(other))
	}
	if d, ok := c.Deploying(app.Name); ok { // its later apps may not exist yet
		if slices.ContainsFunc(d.Items, func(item spec.Item) bool { return item.Want != nil && isRival(*item.Want) }) {
			return true
		}
	}
	for _, other := range c.Apps.All() {
		if isRival(other) {
			return true
		}
	}
	return false
}

// listConditions names the guards and the public folders of a site.
func listConditions(app spec.App) (all []string) {
	addGuards := func(place string, r spec.Rules) {
		for key, count := range map[string]int{"allow": len(r.Allow), "deny": len(r.Deny), "basic_auth": len(r.Users)} {
			if count > 0 {
				all = append(all, key+" "+place)
			}
		}
	}
	addGuards("", app.Web.Rules)
	for place, l := range app.Web.Locations {
		addGuards(place, l.Rules)
	}
	if app.AsksPassword() {
		all = append(all, "password")
	}
	if app.Web.ClientCA != "" {
		all = append(all, "client_ca")
	}
	layout := layoutOf(app)
	if layout.Root != "" {
		all = append(all, "root "+layout.Root)
	}
	for prefix, dir := range layout.Folders {
		all = append(all, "assets "+prefix+" "+dir)
	}
	slices.Sort(all)
	return all
}
