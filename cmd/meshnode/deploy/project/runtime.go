package project

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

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
