package project

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/appfile"
	"meshnode/node/host/stat"
	"meshnode/store/spec"
)

// Files that yarn writes for a project without node_modules: Node.js finds its packages by them.
const (
	plugAndPlay = ".pnp.cjs"
	pnpLoader   = ".pnp.loader.mjs"
)

// packageAt is where that file has a package.
var packageAt = regexp.MustCompile(`"packageLocation": "((?:\.\./)+)([^"]+?)/[^/"]+\.zip`)

// WithPackages has Node.js load those of p.Loaders that are in the folder of an app of a release, or above it, as yarn does. What a former
// release had of them is dropped.
func (p *Project) WithPackages(app spec.App) spec.App {
	if len(app.Command) < 2 || filepath.Base(app.Command[0]) != "node" {
		return app
	}
	app = app.Clone()
	for i := 1; i+1 < len(app.Command); {
		if base := filepath.Base(app.Command[i+1]); app.Command[i] == "--require" && base == plugAndPlay || app.Command[i] == "--experimental-loader" && base == pnpLoader {
			app.Command = slices.Delete(app.Command, i, i+2)
			continue
		}
		i++
	}
	for dir := app.Dir; spec.Within(dir, spec.InRelease); dir = path.Dir(dir) {
		has := func(name string) bool {
			return slices.Contains(p.Loaders, strings.TrimPrefix(dir+"/"+name, spec.InRelease+"/"))
		}
		if !has(plugAndPlay) {
			continue
		}
		load := []string{"--require", path.Join(dir, plugAndPlay)}
		if has(pnpLoader) {
			load = append(load, "--experimental-loader", path.Join(dir, pnpLoader))
		}
		if app.Command = slices.Insert(app.Command, 1, load...); !p.OnServer {
			p.warnOfCache(p.Root + strings.TrimPrefix(dir, spec.InRelease))
		}
		break
	}
	return app
}

// warnOfCache says where the packages themselves are not in the project.
func (p *Project) warnOfCache(dir string) {
	text, err := os.ReadFile(filepath.Join(dir, plugAndPlay))
	at := packageAt.FindSubmatch(text)
	if err != nil || at == nil {
		return
	}
	if cache := filepath.Join(dir, string(at[1]), string(at[2])); !appfile.Within(p.Root, cache) {
		p.Say("warning: yarn keeps the packages in %s, which is not deployed; have it keep them in the project: "+
			"yarn config set enableGlobalCache false, then yarn install", cache)
	}
}

var otherLinker = regexp.MustCompile(`(?m)^nodeLinker:\s*["']?(node-modules|pnpm)`)

// UsesPlugAndPlay reports whether an install leaves the package in a folder without node_modules.
func UsesPlugAndPlay(dir string) bool {
	dir = (&Project{Root: dir}).InstallRoot()
	return stat.MayExist(filepath.Join(dir, plugAndPlay)) ||
		strings.Contains(ReadText(dir, "yarn.lock"), "\n__metadata:") && !otherLinker.MatchString(ReadText(dir, ".yarnrc.yml"))
}
