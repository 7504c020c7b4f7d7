package tasks

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/node/portable/text/foldername"
	"meshnode/node/portable/text/versions"
)

type pkgManager struct {
	name     string // npm, pnpm, yarn or bun
	pkg      string // npm package providing the manager, as name@version; empty = use the server's
	pinned   bool   // the server's own version is never used
	accepts  string // the range of versions within which the server's own is used; empty = any
	install  string // shell command that installs all dependencies, including dev ones
	toolsDir string // where pkg is installed; empty = not installed
}

// lockFormat recognizes the versions of a package manager that have written a lock file. Others would refuse or rewrite it.
type lockFormat struct{ name, pattern, version, accepts string }

// listLockFormats is in order: the first match counts.
func listLockFormats() []lockFormat {
	return []lockFormat{
		{"pnpm", `^lockfileVersion: '?5`, "7", "<9"},
		{"pnpm", `^lockfileVersion: '?6`, "8", "8 || 9"},
		// pnpm 9 to 12 all call their format 9.0. Since 11 a patch is only a hash, and the file may have two documents.
		{"pnpm", `^---$|^patchedDependencies:\n  .+: \w+$`, "12", ">=11"},
		{"pnpm", `^    hash: \w{26}$`, "9", "9"},
		{"pnpm", `^lockfileVersion: '?\d\d`, "latest", ">=12"},
		{"pnpm", ``, "10", ">=9"},
		{"yarn", `^__metadata:\n  version: 4\n  cacheKey: [1-7]`, "2", ""},
		{"yarn", `^__metadata:\n  version: 4$`, "3.0", ""},
		{"yarn", `^__metadata:\n  version: 5$`, "3.1", ""},
		{"yarn", `^__metadata:\n  version: 6$`, "3", ""},
		{"yarn", `^__metadata:\n  version: 8$`, "4.13", ""},
		{"yarn", `^__metadata:\n  version: 9$`, "4.14", ""},
		{"yarn", `^__metadata:`, "4", ""},
		{"yarn", ``, "1", "1"},
		{"bun", ``, "1", ""},
		{"npm", ``, "", ""},
	}
}

var (
	pinnedManagerRE = regexp.MustCompile(`^(npm|pnpm|yarn|bun)@(\d+\.\d+\.\d+(?:-[\w.]+)?)`)
	npm12SettingRE  = regexp.MustCompile(`(?m)^\s*(allow-(git|remote|scripts)|strict-allow-scripts|dangerously-allow-all-scripts)\b`)
	npm12ObstacleRE = regexp.MustCompile(`"hasInstallScript":\s*true|"resolved":\s*"git[+:]`)
	classicYarnRE   = regexp.MustCompile(`^\D*1\b`)
	pnpm11RE        = regexp.MustCompile(`^pnpm@[~^=v]*11\b|^pnpm@.*< *12[.0]*$`)
)

// findLockFile returns the manager of dir's lock file, and that file or nil. If there are several, the declared manager decides.
func findLockFile(dir, declared string) (name string, lock []byte) {
	for _, known := range [][2]string{{"pnpm", "pnpm-lock.yaml"}, {"yarn", "yarn.lock"}, {"npm", "npm-shrinkwrap.json"},
		{"npm", "package-lock.json"}, {"bun", "bun.lock"}, {"bun", "bun.lockb"}} {
		text := readInput(filepath.Join(dir, known[1]))
		if text != nil && (name == "" || known[0] == declared) {
			name, lock = known[0], text
		}
	}
	return cmp.Or(name, declared, "npm"), lock
}

// findDeclaredManager returns the package manager that package.json names, and its exact version if that is given.
func (m manifest) findDeclaredManager() (name, version string) {
	pin := pinnedManagerRE.FindStringSubmatch(m.PackageManager)
	if pin != nil {
		return pin[1], pin[2]
	}
	for _, name := range []string{"npm", "pnpm", "yarn", "bun"} {
		if m.DevEngines.FindRange("packageManager", name) != "" {
			return name, ""
		}
	}
	return "", ""
}

// chooseManager picks the package manager by the lock file, and its version by package.json or else by the lock file's format.
func chooseManager(dir string) pkgManager {
	keys := readManifest(dir)
	declared, pin := keys.findDeclaredManager()
	name, lock := findLockFile(dir, declared)
	formats, text := listLockFormats(), bytes.ReplaceAll(lock, []byte("\r\n"), []byte("\n"))
	format := formats[slices.IndexFunc(formats, func(f lockFormat) bool {
		return f.name == name && regexp.MustCompile("(?m)"+f.pattern).Match(text)
	})]
	m, version := pkgManager{name: name, accepts: format.accepts}, format.version
	if name == "npm" && predatesNPM12(dir, keys, lock) {
		m.accepts, version = "<12", "11"
	}
	wanted := keys.DevEngines.FindRange("packageManager", name)
	if name == "pnpm" { // the others install in spite of engines
		wanted = cmp.Or(wanted, keys.Engines[name])
	}
	switch {
	case name == declared && pin != "" && name != "npm":
		version, m.pinned = pin, true
	case versions.IsRange(wanted) && wanted != "*":
		m.accepts = wanted
		if !versions.Satisfies(version+".999", wanted) {
			version = wanted
		}
	}
	isBerry := name == "yarn" && !classicYarnRE.MatchString(version) // Yarn 2 and later
	m.install = chooseInstallCommand(name, isBerry, lock != nil)
	switch {
	case isBerry:
		m.pkg, m.pinned = "@yarnpkg/cli-dist@"+version, true
	case version != "":
		m.pkg = name + "@" + version
	}
	return m
}

// predatesNPM12 reports whether npm 12 would install a project wrongly or not at all. It skips the install scripts of dependencies unless
// they are allowed, refuses those from git, and ignores npm-shrinkwrap.json. A project that has chosen these rules keeps them.
func predatesNPM12(dir string, keys manifest, lock []byte) bool {
	declared, pin := keys.findDeclaredManager()
	switch {
	case keys.AllowScripts != nil || npm12SettingRE.Match(readInput(filepath.Join(dir, ".npmrc"))):
		return false
	case declared == "npm" && pin != "":
		return versions.Satisfies(pin, "<12")
	}
	return lock == nil || npm12ObstacleRE.Match(lock) || pathExists(filepath.Join(dir, "npm-shrinkwrap.json"))
}

func chooseInstallCommand(name string, isBerry, isLocked bool) string {
	switch {
	case isBerry && isLocked:
		return "yarn install --immutable"
	case isBerry:
		return "touch yarn.lock && yarn install --no-immutable"
	case isLocked:
		return map[string]string{"npm": "npm ci --include=dev --no-audit --no-fund", "bun": "bun install --frozen-lockfile",
			"pnpm": "CI=true NODE_ENV= pnpm install --frozen-lockfile",
			"yarn": "yarn install --frozen-lockfile --production=false --non-interactive --ignore-engines"}[name]
	case name == "npm":
		return "npm install --include=dev --no-audit --no-fund --no-package-lock"
	}
	return "NODE_ENV= " + name + " install"
}

// isInstalled reports whether the server's own package manager will do.
func (b *build) isInstalled(ctx context.Context, m pkgManager, env []string) bool {
	program, err := findProgram(m.name, "/", env)
	if err != nil || m.pinned || m.accepts == "" {
		return err == nil && !m.pinned
	}
	version, _ := b.runQuietly(ctx, program, "--version") // one that does not run is replaced
	return versions.Satisfies(version, m.accepts)
}

// standalonePNPM names no exact version, because the registry lacks some.
const standalonePNPM = "@pnpm/exe@11"

// fitToNode replaces pnpm 11 by its build that contains Node.js, if the project's Node.js is too old for it.
func (b *build) fitToNode(ctx context.Context, pkg string) string {
	if !pnpm11RE.MatchString(pkg) {
		return pkg
	}
	version, _ := b.runQuietly(ctx, "node", "--version") // npm reports a broken Node.js
	if versions.Satisfies(version, ">=22.13") {
		return pkg
	}
	return standalonePNPM
}

// ensureManager installs the package manager into the workspace, unless the server has a version that fits.
func (b *build) ensureManager(ctx context.Context, m pkgManager) (pkgManager, error) {
	env := withProjectTools(b.env, b.ws.project, b.ws.project)
	if b.isInstalled(ctx, m, env) {
		return m, nil
	}
	if _, err := findProgram("npm", "/", env); err != nil {
		return m, api.Errorf(api.CodeFailed, "", "npm is not installed there, or not in the node's PATH").WithReason(api.ReasonNoNPM)
	}
	m.pkg = b.fitToNode(ctx, m.pkg)
	m.toolsDir = filepath.Join(b.ws.home, "tools", foldername.Of(m.pkg))
	if pathExists(filepath.Join(m.toolsDir, "node_modules", ".package-lock.json")) { // npm writes it last
		return m, nil
	}
	return m, b.installTool(ctx, m.toolsDir, m.pkg)
}

func (b *build) installTool(ctx context.Context, folder, pkg string) error {
	// These packages put their binary in place by an install script, which npm 12 runs only if it is allowed.
	const policy = `{"allowScripts": {"bun": true, "deno": true, "pnpm": true, "@pnpm/exe": true}}`
	folder = api.ShellQuote(folder)
	prepare := fmt.Sprintf("mkdir -p %s && cd %[1]s && { test -e package.json || echo '%s' >package.json; }", folder, policy)
	if _, err := b.runQuietly(ctx, "/bin/sh", "-c", prepare); err != nil {
		return err
	}
	return b.runShell(ctx, ".", pkgManager{}, "npm install --no-audit --no-fund --prefix "+folder+" "+api.ShellQuote(pkg))
}
