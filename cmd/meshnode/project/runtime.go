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

// resolveCodename returns the version for a name that .nvmrc may have: see CODENAMES.md of the repository nodejs/Release.
func resolveCodename(name string) string {
	return map[string]string{"lts/fermium": "14", "lts/gallium": "16", "lts/hydrogen": "18", "lts/iron": "20", "lts/jod": "22",
		"lts/krypton": "24"}[name]
}

// ListNodeRanges returns the versions of Node.js that the project asks for, the most important first. It is empty if the project brings
// its Node.js, or names one by its path.
func (p *Project) ListNodeRanges() (ranges []string) {
	if p.HasOwnNode() && !p.OnServer || p.NamesItsNode() {
		return nil
	}
	dirs := append(p.listAppFolders(), p.InstallRoot())
	for _, dir := range dirs {
		m, _ := ReadManifest(dir)
		engines, _ := m.Engines.(map[string]any)
		wanted, _ := engines["node"].(string)
		ranges = append(ranges, m.Needs["node"], m.ForBuild["node"], wanted) // that package lacks its program if no install script has run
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

// Satisfies reports whether a version of Node.js is in all of some ranges.
func Satisfies(version string, ranges []string) bool {
	v, unknown := semver.NewVersion(version)
	return !slices.ContainsFunc(ranges, func(text string) bool {
		wanted, err := semver.NewConstraint(text)
		return err == nil && (unknown != nil || !wanted.Check(v))
	})
}

var wordOfLine = regexp.MustCompile(`[^\s;&|()"']+`)

// ListTools returns those of api.BuildTools that the apps start, also by way of their package.json.
func (p *Project) ListTools() []string {
	var words []string
	for _, app := range p.Apps {
		m, _ := ReadManifest(app.Dir)
		found := wordOfLine.FindAllString(strings.Join(app.Command, " "), -1)
		for seen := map[string]bool{}; len(found) > 0; found = found[1:] {
			if word := found[0]; !seen[word] && !m.Has(word) {
				seen[word], words = true, append(words, word)
				found = append(found, wordOfLine.FindAllString(m.Scripts["pre"+word]+" "+m.Scripts[word], -1)...)
			}
		}
	}
	if slices.Contains(words, "turbo") || slices.ContainsFunc(p.Apps, startsTurbo) { // it runs each script by the package manager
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

// UsesPackages reports whether a package.json may say something of how an app is built or run.
func UsesPackages(app spec.App) bool {
	return len(app.Command) > 0 && (appfile.StartsNode(app.Command) || app.Serves() || strings.Contains(app.Command[0], "/node_modules/") ||
		slices.Contains([]string{"bun", "deno", "sh", "bash"}, filepath.Base(app.Command[0])))
}
