package project

import (
	"cmp"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"meshnode/node/portable/appfile"
	"meshnode/node/portable/evidence"
	"meshnode/store/spec"
)

var bundledScriptRE = regexp.MustCompile(`[ /](dist|build|out|bundle|\.output)(/|\.[cm]?js|$)`)

// ReadClues returns the signs of state in the sources of an app, which has the paths of this machine and lies within root.
func ReadClues(root string, app spec.App) []spec.Clue { return readSources(root, app).ListClues() }

func readSources(root string, app spec.App) evidence.Project {
	p := evidence.Project{Variables: make(map[string]string), GitIgnore: ReadText(app.Dir, ".gitignore")}
	for _, dir := range listPackageFolders(root, app) {
		m, _ := ReadManifest(dir) // other languages have none
		p.Packages = slices.AppendSeq(slices.AppendSeq(p.Packages, maps.Keys(m.Deps)), maps.Keys(m.OptionalDeps))
		if len(m.Deps) == 0 && len(p.Packages) == 0 && bundledScriptRE.MatchString(m.Scripts["start"]+" "+strings.Join(app.Command, " ")) {
			p.Packages = slices.Collect(maps.Keys(m.DevDeps)) // its build has copied in what it needs
		}
		for word := range strings.FieldsSeq(m.Scripts["start"]) { // other development packages serve tests and mocks
			if m.HasDep(word) {
				p.Packages = append(p.Packages, word)
			}
		}
		if m.HasDep("next") && p.Revalidation == "" {
			p.Revalidation, p.NextMajor = findRevalidation(dir), readNextMajor(m)
		}
		p.PrismaSchema += ReadText(dir, "prisma/schema.prisma", "prisma/schema/schema.prisma", "schema.prisma")
	}
	slices.Sort(p.Packages)
	// Only URLs count here: a copied example often has a DB_HOST that the app does not use.
	for name, value := range ReadEnvFile(app.Dir, ".env") {
		if scheme, _, isURL := strings.Cut(value, "://"); isURL {
			p.Variables[name] = scheme + "://"
		}
	}
	maps.Copy(p.Variables, app.Env)
	maps.Copy(p.Variables, app.Process.SecretEnv)
	return p
}

// listPackageFolders returns the folders of the packages that hold the app and its script, and of the installed workspaces that they use.
func listPackageFolders(root string, app spec.App) (folders []string) {
	for _, dir := range append([]string{app.Dir}, app.Command...) {
		for ; filepath.IsAbs(dir) && dir != "/" && appfile.IsWithin(root, dir); dir = filepath.Dir(dir) {
			m, _ := ReadManifest(dir)
			if len(m.Deps)+len(m.DevDeps) == 0 || strings.Contains(dir, "/node_modules/") {
				continue
			}
			folders = addLinkedPackages(folders, dir, root)
			break
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(folders)))
}

// addLinkedPackages adds a package's folder, and those of the workspace packages that it uses, directly or not.
func addLinkedPackages(folders []string, dir, root string) []string {
	if slices.Contains(folders, dir) {
		return folders
	}
	folders = append(folders, dir)
	m, _ := ReadManifest(dir)
	for name := range m.Deps {
		for _, linked := range findLinkedPackage(name, dir, root) {
			folders = addLinkedPackages(folders, linked, root)
		}
	}
	return folders
}

func findLinkedPackage(name string, dirs ...string) []string {
	for _, dir := range dirs {
		target, err := filepath.EvalSymlinks(filepath.Join(dir, "node_modules", name))
		if err == nil && !strings.Contains(target, "/node_modules/") {
			return []string{target}
		}
	}
	return nil
}

var (
	revalidateRE = regexp.MustCompile(`\b(revalidatePath|revalidateTag|updateTag|res\.revalidate)\(`)
	majorRE      = regexp.MustCompile(`^[~^=v]*(\d+)`)
)

// findRevalidation returns a source file that revalidates Next.js's cache, unless the project has a handler of its own for that.
func findRevalidation(dir string) string {
	config := ReadText(dir, "next.config.js", "next.config.mjs", "next.config.ts", "next.config.cjs", "next.config.mts")
	if strings.Contains(config, "cacheHandler") || strings.Contains(config, "incrementalCacheHandlerPath") {
		return ""
	}
	return FindSource(dir, SourceNameRE, revalidateRE)
}

// readNextMajor returns 0 for a range like "latest".
func readNextMajor(m Manifest) int {
	found := majorRE.FindStringSubmatch(cmp.Or(m.Deps["next"], m.DevDeps["next"]))
	if found == nil {
		return 0
	}
	major, _ := strconv.Atoi(found[1]) // 0 if it overflows
	return major
}
