package project

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/host/stat"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

// Files that Yarn Plug'n'Play writes so that Node.js can resolve packages without node_modules.
const (
	pnpFile   = ".pnp.cjs"
	pnpLoader = ".pnp.loader.mjs"
)

var packageLocationRE = regexp.MustCompile(`"packageLocation": "((?:\.\./)+)([^"]+?)/[^/"]+\.zip`)

// WithPnPLoaders makes node preload the nearest Plug'n'Play files in the release folder (spec.InRelease), replacing earlier flags.
func (p *Project) WithPnPLoaders(app spec.App) spec.App {
	if len(app.Command) < 2 || filepath.Base(app.Command[0]) != "node" {
		return app
	}
	app = app.Clone()
	for i := 1; i+1 < len(app.Command); {
		if base := filepath.Base(app.Command[i+1]); (app.Command[i] == "--require" && base == pnpFile) ||
			(app.Command[i] == "--experimental-loader" && base == pnpLoader) {
			app.Command = slices.Delete(app.Command, i, i+2)
			continue
		}
		i++
	}
	for dir := app.Dir; spec.Within(dir, spec.InRelease); dir = path.Dir(dir) {
		has := func(name string) bool {
			return slices.Contains(p.PnPLoaders, strings.TrimPrefix(dir+"/"+name, spec.InRelease+"/"))
		}
		if !has(pnpFile) {
			continue
		}
		flags := []string{"--require", path.Join(dir, pnpFile)}
		if has(pnpLoader) {
			flags = append(flags, "--experimental-loader", path.Join(dir, pnpLoader))
		}
		if app.Command = slices.Insert(app.Command, 1, flags...); !p.OnServer {
			p.warnIfCacheOutside(p.Root + strings.TrimPrefix(dir, spec.InRelease))
		}
		break
	}
	return app
}

func (p *Project) warnIfCacheOutside(dir string) {
	text, err := os.ReadFile(filepath.Join(dir, pnpFile))
	match := packageLocationRE.FindSubmatch(text)
	if err != nil || match == nil {
		return
	}
	if cache := filepath.Join(dir, string(match[1]), string(match[2])); !appfile.IsWithin(p.Root, cache) {
		p.Logf("warning: yarn keeps the packages in %s, which is not deployed; have it keep them in the project: "+
			"yarn config set enableGlobalCache false, then yarn install", cache)
	}
}

var otherLinkerRE = regexp.MustCompile(`(?m)^nodeLinker:\s*["']?(node-modules|pnpm)`)

// UsesPlugAndPlay reports whether the package in dir is installed with Plug'n'Play instead of node_modules.
func UsesPlugAndPlay(dir string) bool {
	dir = (&Project{Root: dir}).InstallRoot()
	return stat.MayExist(filepath.Join(dir, pnpFile)) ||
		(strings.Contains(ReadText(dir, "yarn.lock"), "\n__metadata:") && !otherLinkerRE.MatchString(ReadText(dir, ".yarnrc.yml")))
}
