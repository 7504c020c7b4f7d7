package project

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/host/stat"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/text/plaintext"
	"meshnode/store/spec"
)

// ServerBuild describes how a server builds a project from source. Folders are relative to Project.Root.
type ServerBuild struct {
	Installs     []string // folders whose packages are installed
	Builds       []string // folders in which the build runs
	Ignore       []string // ignore file lines that also apply to the build result
	SourceIgnore []string // ignore file lines that apply only to the sources

	runsScripts bool // of package.json, and not the operator's command
}

// listLockFiles returns the lock files in dir, in order of precedence.
func listLockFiles(dir string) []string {
	return slices.DeleteFunc(lockFileNames(), func(name string) bool { return !stat.IsRegular(filepath.Join(dir, name)) })
}

func lockFileNames() []string {
	return []string{"pnpm-lock.yaml", "yarn.lock", "npm-shrinkwrap.json", "package-lock.json", "bun.lock", "bun.lockb"}
}

func hasLockFile(dir string) bool { return len(listLockFiles(dir)) > 0 }

// InstallRoot returns the folder where the project's packages are installed: Root, or the root of its workspace.
func (p *Project) InstallRoot() string {
	if root := findWorkspace(p.Root); root != "" && !hasLockFile(p.Root) &&
		(hasLockFile(root) || !stat.MayExist(filepath.Join(p.Root, "node_modules"))) {
		return root
	}
	return p.Root
}

// FindLockFolders returns the folders with the lock files of the project and its apps.
func (p *Project) FindLockFolders() (dirs []string) {
	root, starts := p.InstallRoot(), []string{filepath.Join(p.Root, p.Subdir)}
	for _, app := range p.Apps {
		starts = append(starts, app.Dir)
	}
	for _, dir := range starts {
		for ; appfile.IsWithin(root, dir) && dir != "/"; dir = filepath.Dir(dir) {
			if hasLockFile(dir) {
				dirs = append(dirs, dir)
				break
			}
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// FindInstallFolders returns FindLockFolders plus the folders that have dependencies but no lock file.
func (p *Project) FindInstallFolders() []string {
	dirs := p.FindLockFolders()
	if root := p.InstallRoot(); len(dirs) == 0 && IsWorkspace(root) {
		return []string{root}
	}
	for _, dir := range p.listAppFolders() {
		m, _ := ReadManifest(dir) // package.json is optional
		if len(m.Deps)+len(m.DevDeps) > 0 && !slices.ContainsFunc(dirs, func(parent string) bool { return appfile.IsWithin(parent, dir) }) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

func (p *Project) listAppFolders() []string {
	dirs := []string{filepath.Join(p.Root, p.Subdir)}
	for _, app := range p.Apps {
		if appfile.IsWithin(p.Root, app.Dir) && !slices.Contains(dirs, app.Dir) {
			dirs = append(dirs, app.Dir)
		}
	}
	return dirs
}

// CheckLockFiles warns about missing or competing lock files, with which an install may pick untested versions.
func (p *Project) CheckLockFiles() {
	for _, dir := range p.FindInstallFolders() {
		m, _ := ReadManifest(dir)
		if locks := listLockFiles(dir); len(locks) == 0 {
			p.Logf("warning: %s has no lock file, so it gets the newest packages that package.json allows; make one with: npm install", dir)
		} else if len(locks) > 1 && m.PackageManager == "" {
			p.Logf("warning: %s is used, and %s is ignored; remove one of them, or set packageManager in package.json", locks[0], locks[1])
		}
	}
}

// PlanServerBuild widens Root to InstallRoot and returns where to install and build. command defaults to package.json's build script.
func (p *Project) PlanServerBuild(command string) (plan ServerBuild) {
	if root := p.InstallRoot(); root != p.Root {
		p.Logf("its packages are installed at the top of its workspace: %s is deployed", root)
		p.Subdir, p.Root = p.workspaceSubdir(), root
	}
	projectDir, installDirs := filepath.Join(p.Root, p.Subdir), p.FindLockFolders()
	if command == "" { // a custom command may do its own install
		installDirs = p.FindInstallFolders()
	}
	builds := []string{projectDir}
	if command == "" {
		builds = p.findBuilds(projectDir, installDirs)
	}
	plan = ServerBuild{Installs: p.relativePaths(installDirs), Builds: p.relativePaths(builds), runsScripts: command == ""}
	for _, line := range p.readIgnoreLines() {
		if line[0] == '!' || extensionGlobRE.MatchString(line) {
			plan.Ignore = append(plan.Ignore, line)
		} else {
			plan.SourceIgnore = append(plan.SourceIgnore, line)
		}
	}
	return plan
}

// extensionGlobRE matches ignore lines like *.map, which also apply to a server's build output. Lines like dist only limit the upload.
var extensionGlobRE = regexp.MustCompile(`\*\.[\w.]+$`)

// readIgnoreLines returns the lines of the workspace's and the project's ignore files, rewritten relative to Root.
func (p *Project) readIgnoreLines() (lines []string) {
	for _, dir := range slices.Compact([]string{"", p.Subdir}) {
		text, _ := os.ReadFile(filepath.Join(p.Root, dir, bundle.IgnoreFile)) // the file is optional
		for line := range strings.Lines(string(plaintext.ToUTF8(text))) {
			if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
				lines = append(lines, rebaseIgnoreLine(line, dir))
			}
		}
	}
	return lines
}

func rebaseIgnoreLine(line, dir string) string {
	pattern, _ := strings.CutPrefix(line, "!")
	negation := line[:len(line)-len(pattern)]
	switch {
	case dir == "":
		return line
	case strings.Contains(strings.TrimSuffix(pattern, "/"), "/"):
		return negation + exactDirPattern(dir) + strings.TrimPrefix(pattern, "/")
	}
	return negation + exactDirPattern(dir) + "**/" + pattern
}

func (p *Project) relativePaths(dirs []string) (out []string) {
	for _, dir := range dirs {
		out = append(out, path.Join(".", strings.TrimPrefix(dir, p.Root)))
	}
	return out
}

// ExcludeGenerated returns ignore lines for the files that the server generates itself. shared lists shared paths (kept across releases)
// in addition to the apps' own.
func (p *Project) ExcludeGenerated(ctx context.Context, plan ServerBuild, environ, shared []string) (lines []string) {
	// Given the local .tsbuildinfo, tsc would emit only the files that changed since the local build.
	lines = []string{"*.tsbuildinfo", "**/.yarn/unplugged", "**/.yarn/install-state.gz", pnpFile, pnpLoader}
	for _, dir := range plan.Installs {
		lines = append(lines, exactDirPattern(dir)+"**/node_modules")
	}
	for _, dir := range plan.Builds {
		for _, name := range []string{".next", ".nuxt", ".output", ".svelte-kit"} {
			lines = append(lines, exactDirPattern(dir)+name)
		}
	}
	if len(plan.Builds) == 0 || !plan.runsScripts {
		return lines
	}

	// Earlier output would be served wherever this build writes nothing.
	scan := p.scanFolder(ctx, BuildContext{Environ: environ, Shared: shared}, filepath.Join(p.Root, p.Subdir), true)
	for _, folder := range p.relativePaths(scan.rebuilt) {
		if !p.isShared(folder, shared) && !p.isNamed(folder) {
			lines = append(lines, exactDirPattern(folder))
		}
	}
	return lines
}

// isNamed reports whether a "!" line in the ignore file includes a folder.
func (p *Project) isNamed(folder string) bool {
	return slices.ContainsFunc(p.readIgnoreLines(), func(line string) bool {
		wanted, ok := strings.CutPrefix(line, "!")
		return ok && strings.Trim(strings.Replace(wanted, "/**/", "/", 1), "/") == folder
	})
}

func exactDirPattern(dir string) string {
	return strings.TrimSuffix(path.Join("/", strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`).Replace(dir)), "/") + "/"
}

// isShared reports whether a path overlaps a shared path, whose first contents come with the release.
func (p *Project) isShared(name string, shared []string) bool {
	for _, app := range p.Apps {
		shared = slices.Concat(shared, app.Bundle.SharedPaths)
	}
	return slices.ContainsFunc(shared, func(other string) bool {
		other = path.Join(p.Subdir, other)
		return spec.Within(other, name) || spec.Within(name, other)
	})
}
