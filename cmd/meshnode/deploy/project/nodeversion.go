package project

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/host/stat"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/text/versions"
	"meshnode/store/spec"
)

// NeedsNode reports whether meshnode has to find a Node.js for the project's workers, or for its build on a server.
func (p *Project) NeedsNode() bool {
	if (p.HasOwnNode() && !p.OnServer) || p.HasExplicitNode() {
		return false
	}
	hasManifest := slices.ContainsFunc(p.listAppFolders(), func(dir string) bool { return ReadText(dir, "package.json") != "" })
	return (hasManifest && (p.OnServer || len(p.Apps) == 0)) ||
		slices.ContainsFunc(p.Apps, func(app spec.App) bool {
			return appfile.StartsNode(app.Command) ||
				(hasManifest && UsesPackages(app) && !app.IsFileServer())
		})
}

// ListNodeRanges returns the ranges and aliases of the Node.js versions that the project asks for, most important first. Each of
// unreadable is a file's name with a version that makes no sense.
func (p *Project) ListNodeRanges() (ranges, unreadable []string) {
	add := func(file, text string) {
		wanted := normalizeAlias(strings.ToLower(strings.TrimSpace(text)))
		switch {
		case wanted == "" || wanted == "*" || slices.Contains(ranges, wanted):
		case versions.IsRange(wanted) || versions.IsAlias(wanted):
			ranges = append(ranges, wanted)
		default:
			unreadable = append(unreadable, fmt.Sprintf("%s: %.40q", file, text))
		}
	}
	dirs := append(p.listAppFolders(), p.InstallRoot())
	for _, dir := range dirs {
		m, _ := ReadManifest(dir)
		// The package "node" has no binary until its install script runs.
		for _, text := range []string{m.Deps["node"], m.DevDeps["node"], m.Engines["node"], m.DevEngines.FindRange("runtime", "node")} {
			add(filepath.Join(dir, "package.json"), strings.TrimPrefix(text, "runtime:"))
		}
	}
	for _, dir := range p.listAppFolders() {
		add(findPinnedNode(dir, cmp.Or(findRepositoryTop(p.InstallRoot()), p.InstallRoot())))
	}
	slices.Sort(unreadable)
	return ranges, slices.Compact(unreadable)
}

// normalizeAlias returns nvm's spelling of an alias. Known codenames become numbers, which need no mirror.
func normalizeAlias(text string) string {
	switch text {
	case "lts", "lts/latest", "lts-latest":
		return versions.CurrentLTS
	case "latest", "current", "stable":
		return versions.Newest
	}
	text = strings.Replace(text, "lts-", "lts/", 1)
	majors := map[string]string{"fermium": "14", "gallium": "16", "hydrogen": "18", "iron": "20", "jod": "22", "krypton": "24"}
	return cmp.Or(majors[strings.TrimPrefix(text, "lts/")], text)
}

var (
	plainVersionRE = regexp.MustCompile(`(?m)^[ \t]*((?:[<>]=|[^#=\s])(?:[<>]=|[^#=\n])*)(?:#|$)`) // nvm allows comments and key=value
	toolVersionRE  = regexp.MustCompile(`(?m)^[ \t]*node(?:js)?[ \t]+([^#\s]+)`)
	miseVersionRE  = regexp.MustCompile(`(?m)^\[tools].*\n(?:[^[\n].*\n|\n)*?` +
		`\s*"?node(?:js)?"? *= *(?:\[\s*|\{.*version *= *)?["']([^"']+)`)
)

// findPinnedNode returns what a version manager would use in dir. It looks no higher than top, so that all clones agree.
func findPinnedNode(dir, top string) (file, version string) {
	forms := []struct {
		name    string
		pattern *regexp.Regexp
	}{{".nvmrc", plainVersionRE}, {".node-version", plainVersionRE}, {"mise.toml", miseVersionRE}, {".mise.toml", miseVersionRE},
		{".tool-versions", toolVersionRE}}
	for ; appfile.IsWithin(top, dir) && dir != "/"; dir = filepath.Dir(dir) {
		for _, form := range forms {
			match := form.pattern.FindStringSubmatch(ReadText(dir, form.name))
			if match != nil {
				return filepath.Join(dir, form.name), match[1]
			}
		}
		m, _ := ReadManifest(dir)
		if m.Volta["node"] != "" {
			return filepath.Join(dir, "package.json"), m.Volta["node"]
		}
	}
	return "", ""
}

func findRepositoryTop(dir string) string {
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if stat.Exists(filepath.Join(dir, ".git")) {
			return dir
		}
	}
	return ""
}
