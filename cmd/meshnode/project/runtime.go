package project

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/Masterminds/semver/v3"

	"meshnode/node/api"
	"meshnode/node/appfile"
	"meshnode/store/spec"
)

// resolveCodename maps an LTS codename in .nvmrc to its major version. See CODENAMES.md in the nodejs/Release repository.
func resolveCodename(name string) string {
	return map[string]string{"lts/fermium": "14", "lts/gallium": "16", "lts/hydrogen": "18", "lts/iron": "20", "lts/jod": "22",
		"lts/krypton": "24"}[name]
}

// ListNodeRanges returns the project's Node.js version constraints by priority, or nil if it ships Node.js or specifies its path.
func (p *Project) ListNodeRanges() (ranges []string) {
	if p.HasOwnNode() && !p.OnServer || p.HasExplicitNode() {
		return nil
	}
	dirs := append(p.listAppFolders(), p.InstallRoot())
	for _, dir := range dirs {
		m, _ := ReadManifest(dir)
		engines, _ := m.Engines.(map[string]any)
		wanted, _ := engines["node"].(string)
		ranges = append(ranges, m.Deps["node"], m.DevDeps["node"], wanted) // the "node" package has no binary until its install script runs
	}
	for _, dir := range dirs {
		for line := range strings.Lines(ReadText(dir, ".nvmrc", ".node-version")) {
			line, _, _ = strings.Cut(strings.ToLower(line), "#")
			ranges = append(ranges, strings.TrimSpace(line), resolveCodename(strings.TrimSpace(line)))
		}
	}
	return slices.Compact(slices.DeleteFunc(ranges, func(text string) bool {
		_, err := semver.NewConstraint(text)
		return err != nil || text == "*"
	}))
}

// Satisfies reports whether a Node.js version is within all of ranges.
func Satisfies(version string, ranges []string) bool {
	v, parseErr := semver.NewVersion(version)
	return !slices.ContainsFunc(ranges, func(text string) bool {
		wanted, err := semver.NewConstraint(text)
		return err == nil && (parseErr != nil || !wanted.Check(v))
	})
}

var shellWordRE = regexp.MustCompile(`[^\s;&|()"']+`)

// ListTools returns the api.BuildTools that the apps invoke, directly or through package.json scripts.
func (p *Project) ListTools() []string {
	var words []string
	for _, app := range p.Apps {
		m, _ := ReadManifest(app.Dir)
		queue := shellWordRE.FindAllString(strings.Join(app.Command, " "), -1)
		for seen := map[string]bool{}; len(queue) > 0; queue = queue[1:] {
			if word := queue[0]; !seen[word] && !m.HasDep(word) {
				seen[word], words = true, append(words, word)
				queue = append(queue, shellWordRE.FindAllString(m.Scripts["pre"+word]+" "+m.Scripts[word], -1)...)
			}
		}
	}
	if slices.Contains(words, "turbo") || slices.ContainsFunc(p.Apps, startsTurbo) { // turbo invokes the package manager
		for _, lock := range listLockFiles(p.InstallRoot()) {
			words = append(words, strings.FieldsFunc(lock, func(r rune) bool { return r == '-' || r == '.' })[0])
		}
	}
	return slices.DeleteFunc(api.BuildTools(), func(tool string) bool { return !slices.Contains(words, tool) })
}

func startsTurbo(app spec.App) bool {
	m, _ := ReadManifest(app.Dir)
	return strings.Contains(m.Scripts["start"], "turbo ")
}

// UsesPackages reports whether a package.json may affect how app is built or run.
func UsesPackages(app spec.App) bool {
	return len(app.Command) > 0 &&
		(appfile.StartsNode(app.Command) || app.IsFileServer() || strings.Contains(app.Command[0], "/node_modules/") ||
			slices.Contains([]string{"bun", "deno", "sh", "bash"}, filepath.Base(app.Command[0])))
}
