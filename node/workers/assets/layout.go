package assets

import (
	"maps"
	"path"
	"slices"
	"strings"

	"meshnode/node/api"
	"meshnode/store/spec"
)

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
	layout := api.AssetLayout{Shared: app.Bundle.SharedPaths, Folders: make(map[string]string), NuxtBase: app.Env["NUXT_APP_BASE_URL"]}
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

// buildClaims are the folders that may hold the build which an app runs. The value is true where its command shows that.
type buildClaims map[string]bool

func claimBuilds(app spec.App) buildClaims {
	claims := make(buildClaims)
	dir, ok := inBundle(app.Dir)
	if !ok || app.Serves() {
		return claims
	}
	homes, sure := []string{dir}, []string{}
	for _, word := range app.Command[:min(len(app.Command), maxCommandWords)] {
		inside, ok := inBundle(word)
		if !path.IsAbs(word) && !strings.HasPrefix(word, "-") {
			inside, ok = inBundle(path.Join(app.Dir, word))
		}
		if !ok || strings.Contains("/"+inside, "/node_modules/") {
			continue
		}
		homes = append(homes, inside, path.Dir(inside))
		if found := serverEntry.FindStringSubmatch(inside); found != nil {
			sure = append(sure, path.Clean(found[1]+found[2]))
		}
	}
	claims[dir] = false
	runsNext := slices.ContainsFunc(app.Command, func(word string) bool { return path.Base(word) == "next" })
	for _, home := range homes {
		for _, f := range frameworks() {
			claims[path.Join(home, f.output)] = f.output == nextOutput && (runsNext || strings.Contains("/"+home+"/", "/.next/standalone/"))
		}
	}
	for _, build := range sure {
		claims[build] = true
	}
	return claims
}

// findBuilds returns the folders that may hold an app's build, and those that it leaves to other apps of its project. One with a password
// must not have its scripts served by another.
func findBuilds(c *spec.Cluster, app spec.App) (builds, contested []string) {
	claims := claimBuilds(app)
	if len(claims) == 0 {
		return nil, nil
	}
	for _, rival := range listRivals(c, app) {
		theirs, root := claimBuilds(rival), layoutOf(rival).Root
		for dir, sure := range claims {
			_, claimed := theirs[dir]
			if _, holdsRoot := below(root, dir); !sure && (claimed || root != "" && holdsRoot) {
				delete(claims, dir)
				contested = append(contested, dir)
			}
		}
	}
	slices.Sort(contested)
	return slices.Sorted(maps.Keys(claims)), contested
}

// listRivals returns the other apps of a project that have clients.
func listRivals(c *spec.Cluster, app spec.App) (rivals []spec.App) {
	add := func(other spec.App) {
		hasClients := other.Web.HTTP() || other.Service.IsZero() && len(other.Addresses()) > 0 // a database serves no pages
		if hasClients && other.Name != app.Name && !other.Bundle.IsZero() && other.Bundle.Project == app.Bundle.Project {
			rivals = append(rivals, other)
		}
	}
	if d, ok := c.Deploying(app.Name); ok { // its later apps may not exist yet
		for _, item := range d.Items {
			if item.Want != nil {
				add(*item.Want)
			}
		}
	}
	for _, other := range c.Apps.All() {
		add(other)
	}
	return rivals
}
