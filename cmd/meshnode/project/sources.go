package project

import (
	"bytes"
	"context"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"meshnode/node/appfile"
	"meshnode/node/bundle"
	"meshnode/node/host/stat"
	"meshnode/node/host/tool"
	"meshnode/node/text/plaintext"
	"meshnode/store/spec"
)

// ServerBuild says what a server does with a project's sources. Folders are relative to its Root.
type ServerBuild struct {
	Installs []string // folders whose packages are installed
	Builds   []string // folders in which the build runs
	Ignore   []string // lines of the ignore file that also apply to the result
	LeftOut  []string // its other lines
}

// listLockFiles returns those of a folder, the one that counts first.
func listLockFiles(dir string) []string {
	return slices.DeleteFunc([]string{"pnpm-lock.yaml", "yarn.lock", "npm-shrinkwrap.json", "package-lock.json", "bun.lock", "bun.lockb"},
		func(name string) bool { return !stat.IsRegular(filepath.Join(dir, name)) })
}

func hasLockFile(dir string) bool { return len(listLockFiles(dir)) > 0 }

// InstallRoot is the folder that holds the project's packages: its own, or the top of its workspace.
func (p *Project) InstallRoot() string {
	if top := workspaceOf(p.Root); top != "" && !hasLockFile(p.Root) &&
		(hasLockFile(top) || !stat.MayExist(filepath.Join(p.Root, "node_modules"))) {
		return top
	}
	return p.Root
}

// FindLockFolders returns the folders with the lock files of the project and its apps.
func (p *Project) FindLockFolders() (dirs []string) {
	top, starts := p.InstallRoot(), []string{filepath.Join(p.Root, p.Within)}
	for _, app := range p.Apps {
		starts = append(starts, app.Dir)
	}
	for _, dir := range starts {
		for ; appfile.Within(top, dir) && dir != "/"; dir = filepath.Dir(dir) {
			if hasLockFile(dir) {
				dirs = append(dirs, dir)
				break
			}
		}
	}
	slices.Sort(dirs)
	return slices.Compact(dirs)
}

// FindInstallFolders is FindLockFolders, or without a lock file the folders whose package.json names packages.
func (p *Project) FindInstallFolders() []string {
	dirs := p.FindLockFolders()
	if top := p.InstallRoot(); len(dirs) == 0 && IsWorkspace(top) {
		return []string{top}
	}
	for _, dir := range p.listAppFolders() {
		m, _ := ReadManifest(dir) // it need not be a project of Node.js
		if len(m.Needs)+len(m.ForBuild) > 0 && !slices.ContainsFunc(dirs, func(locked string) bool { return appfile.Within(locked, dir) }) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// listAppFolders returns the project's own folder, and those of its apps.
func (p *Project) listAppFolders() []string {
	dirs := []string{filepath.Join(p.Root, p.Within)}
	for _, app := range p.Apps {
		if appfile.Within(p.Root, app.Dir) && !slices.Contains(dirs, app.Dir) {
			dirs = append(dirs, app.Dir)
		}
	}
	return dirs
}

// WarnOfLockFiles says where an install may bring other versions than the project was tested with.
func (p *Project) WarnOfLockFiles() {
	for _, dir := range p.FindInstallFolders() {
		m, _ := ReadManifest(dir)
		if locks := listLockFiles(dir); len(locks) == 0 {
			p.Say("warning: %s has no lock file, so it gets the newest packages that package.json allows; make one with: npm install", dir)
		} else if len(locks) > 1 && m.PackageManager == "" {
			p.Say("warning: %s counts, and %s does not; remove one of them, or set packageManager in package.json", locks[0], locks[1])
		}
	}
}

// PlanServerBuild widens the project to the workspace that has its lock file, and says where to install and build. Without a command,
// the script "build" of package.json runs.
func (p *Project) PlanServerBuild(command string) (plan ServerBuild) {
	if top := p.InstallRoot(); top != p.Root {
		p.Say("its packages are installed at the top of its workspace: %s is deployed", top)
		p.Within, p.Root = p.inner(), top
	}
	own, locked := filepath.Join(p.Root, p.Within), p.FindLockFolders()
	if command == "" { // a command may install by itself
		locked = p.FindInstallFolders()
	}
	builds := []string{own}
	if command == "" {
		builds = p.findBuilds(own, locked)
	}
	plan = ServerBuild{Installs: p.relative(locked), Builds: p.relative(builds)}
	for _, line := range p.readIgnoreLines() {
		if line[0] == '!' || kindOfFiles.MatchString(line) {
			plan.Ignore = append(plan.Ignore, line)
		} else {
			plan.LeftOut = append(plan.LeftOut, line)
		}
	}
	return plan
}

// kindOfFiles matches a line like *.map. Lines like dist or node_modules keep what was made here from the server, and must not keep what
// the server has made from the release.
var kindOfFiles = regexp.MustCompile(`\*\.[\w.]+$`)

// readIgnoreLines returns the lines of the ignore files of the workspace and of the project in it, as they would be written at the top.
func (p *Project) readIgnoreLines() (lines []string) {
	for _, dir := range slices.Compact([]string{"", p.Within}) {
		text, _ := os.ReadFile(filepath.Join(p.Root, dir, bundle.IgnoreFile)) // it need not exist
		for line := range strings.Lines(string(plaintext.Of(text))) {
			if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
				lines = append(lines, moveIgnoreLine(line, dir))
			}
		}
	}
	return lines
}

func moveIgnoreLine(line, dir string) string {
	pattern, _ := strings.CutPrefix(line, "!")
	sign := line[:len(line)-len(pattern)]
	switch {
	case dir == "":
		return line
	case strings.Contains(strings.TrimSuffix(pattern, "/"), "/"):
		return sign + anchored(dir) + strings.TrimPrefix(pattern, "/")
	}
	return sign + anchored(dir) + "**/" + pattern
}

func (p *Project) relative(dirs []string) (out []string) {
	for _, dir := range dirs {
		out = append(out, path.Join(".", strings.TrimPrefix(dir, p.Root)))
	}
	return out
}

// ExcludeResults returns the lines of an ignore file for what the server makes itself, and the folders among it that only git names.
// shared are shared paths beside those of the apps.
func (p *Project) ExcludeResults(ctx context.Context, plan ServerBuild, environ, shared []string) (lines, ignoredByGit []string) {
	// With its record of this machine's build, tsc would write only what has changed since.
	lines = []string{"*.tsbuildinfo", "**/.yarn/unplugged", "**/.yarn/install-state.gz", plugAndPlay, pnpLoader}
	for _, dir := range plan.Installs {
		lines = append(lines, anchored(dir)+"**/node_modules")
	}
	for _, dir := range plan.Builds {
		for _, name := range []string{".next", ".nuxt", ".output", ".svelte-kit"} {
			lines = append(lines, anchored(dir)+name)
		}
	}
	if len(plan.Builds) == 0 {
		return lines, nil
	}
	for _, dir := range slices.Concat([]string{"."}, plan.Builds) { // a build's folder may be a repository of its own
		for _, folder := range listIgnoredFolders(ctx, filepath.Join(p.Root, dir), environ) {
			if folder = path.Join(dir, folder); !slices.Contains(ignoredByGit, folder) && !p.isNeeded(folder, shared) {
				lines, ignoredByGit = append(lines, anchored(folder)), append(ignoredByGit, folder)
			}
		}
	}
	return lines, ignoredByGit
}

// anchored is the pattern for exactly one folder, with a slash at its end.
func anchored(dir string) string {
	return strings.TrimSuffix(path.Join("/", strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`).Replace(dir)), "/") + "/"
}

// isNeeded reports whether a folder holds the first contents of a shared path, or the ignore file asks for it.
func (p *Project) isNeeded(folder string, shared []string) bool {
	for _, app := range p.Apps {
		shared = slices.Concat(shared, app.Bundle.SharedPaths)
	}
	for _, name := range shared {
		if name = path.Join(p.Within, name); spec.Within(name, folder) || spec.Within(folder, name) {
			return true
		}
	}
	return slices.ContainsFunc(p.readIgnoreLines(), func(line string) bool {
		wanted, ok := strings.CutPrefix(line, "!")
		return ok && strings.Trim(strings.Replace(wanted, "/**/", "/", 1), "/") == folder
	})
}

// listIgnoredFolders asks git for the folders that a rule of its own names, and that have no tracked file.
func listIgnoredFolders(ctx context.Context, dir string, environ []string) (folders []string) {
	git := func(input []byte, args ...string) []byte { return askGit(ctx, dir, environ, input, args...) }
	// The first also lists a folder that only happens to hold nothing but ignored files, such as config/.env.
	found := git(git(nil, "ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory"), "check-ignore", "-z", "--stdin")
	for name := range strings.SplitSeq(string(found), "\x00") {
		folder, ok := strings.CutSuffix(name, "/")
		if ok && folder != "." && !slices.Contains([]string{"node_modules", ".next", ".nuxt", ".output", ".svelte-kit"},
			path.Base(folder)) {
			folders = append(folders, folder)
		}
	}
	return folders
}

// askGit returns nothing without git or a repository.
func askGit(ctx context.Context, dir string, environ []string, input []byte, args ...string) []byte {
	answer, _ := tool.Evaluate(ctx, tool.Evaluation{Command: append([]string{"git"}, args...), Dir: dir, Env: environ,
		Input: bytes.NewReader(input), Time: time.Minute, Size: 8 << 20})
	return answer.Out
}
