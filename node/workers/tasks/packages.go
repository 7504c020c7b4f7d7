package tasks

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/api"
	"meshnode/node/host/rights"
	"meshnode/node/text/foldername"
	"meshnode/node/text/plaintext"
	"meshnode/node/text/shellline"
)

const manifestName = "package.json"

// packageDefaults are variables that keep package managers from asking, and their packages inside the project.
func packageDefaults() []string {
	return []string{"npm_config_update_notifier=false", "COREPACK_ENABLE_DOWNLOAD_PROMPT=0", "YARN_ENABLE_GLOBAL_CACHE=false"}
}

// manager is the package manager of one folder.
type manager struct {
	name    string // npm, pnpm, yarn or bun
	release string // the package of npm that has it, with a version; empty = the server's
	pinned  bool   // package.json asks for that version
	install string // the line that installs by the lock file, with the packages for development
	tools   string // where release is installed; empty = it is not
}

func (m manager) addToPath(env []string) []string {
	if m.tools == "" {
		return env
	}
	return withPath(env, filepath.Join(m.tools, "node_modules", ".bin"))
}

// managers are by the folder of their lock file.
type managers map[string]manager

func (all managers) nearest(dir string) manager {
	for ; ; dir = path.Dir(dir) {
		if m, ok := all[dir]; ok {
			return m
		} else if dir == "." {
			return manager{name: "npm"}
		}
	}
}

type manifest struct {
	PackageManager string            `json:"packageManager"`
	Scripts        map[string]string `json:"scripts"`
}

// maxInput is the largest file that is read to decide about an install (bytes).
const maxInput = 64 << 20

// readInput returns nothing for a file that cannot be read. The package manager reports those that it needs.
func readInput(name string) []byte {
	f, err := rights.Open(name)
	if err != nil {
		return nil
	}
	defer f.Close()
	text, _ := io.ReadAll(io.LimitReader(f, maxInput))
	return text
}

func readManifest(dir string) (m manifest) {
	_ = json.Unmarshal(plaintext.Of(readInput(filepath.Join(dir, manifestName))), &m) // as above
	return m
}

var (
	pinnedManager = regexp.MustCompile(`^(npm|pnpm|yarn|bun)@(\d+\.\d+\.\d+(?:-[\w.]+)?)`)
	pnpmLockForm  = regexp.MustCompile(`(?m)^lockfileVersion: '?(\d+)`)
)

// chooseManager goes by the lock file, and among several by packageManager in package.json.
func chooseManager(dir string) manager {
	var name, version string
	if pin := pinnedManager.FindStringSubmatch(readManifest(dir).PackageManager); pin != nil {
		name, version = pin[1], pin[2]
	}
	pnpmLock, yarnLock := readInput(filepath.Join(dir, "pnpm-lock.yaml")), readInput(filepath.Join(dir, "yarn.lock"))
	hasNPM := exists(filepath.Join(dir, "package-lock.json")) || exists(filepath.Join(dir, "npm-shrinkwrap.json"))
	hasBun := exists(filepath.Join(dir, "bun.lock")) || exists(filepath.Join(dir, "bun.lockb"))
	switch noOther := pnpmLock == nil && yarnLock == nil && !hasNPM; {
	case hasBun && (name == "bun" || noOther):
		if name != "bun" {
			version = ""
		}
		return manager{name: "bun", release: "bun@" + cmp.Or(version, "1"), pinned: name == "bun", install: "bun install --frozen-lockfile"}
	case noOther:
		return chooseWithoutLock(name, version)
	case name == "npm" && hasNPM, pnpmLock == nil && yarnLock == nil:
		return manager{name: "npm", install: "npm ci --include=dev --no-audit --no-fund"}
	case pnpmLock != nil && (name != "yarn" || yarnLock == nil):
		m := manager{name: "pnpm", pinned: name == "pnpm", install: "CI=true NODE_ENV= pnpm install --frozen-lockfile"}
		if !m.pinned {
			version = "10"
			if form := pnpmLockForm.FindSubmatch(pnpmLock); form != nil {
				version = cmp.Or(map[string]string{"5": "7", "6": "8"}[string(form[1])], version)
			}
		}
		m.release = "pnpm@" + version
		return m
	}
	m := manager{name: "yarn", pinned: name == "yarn", install: "yarn install --frozen-lockfile --production=false --non-interactive " +
		"--ignore-engines"}
	if !m.pinned {
		version = ""
	}
	if m.release = "yarn@" + cmp.Or(version, "1"); bytes.Contains(yarnLock, []byte("\n__metadata:")) { // Yarn 2 and later
		m.release, m.pinned, m.install = "@yarnpkg/cli-dist@"+cmp.Or(version, "4"), true, "yarn install --immutable"
	}
	return m
}

// chooseWithoutLock is for a folder that has only its package.json. name and version are those of packageManager, if it has that key.
func chooseWithoutLock(name, version string) manager {
	m := manager{name: name, release: name + "@" + version, pinned: true, install: "NODE_ENV= " + name + " install"}
	switch {
	case name == "" || name == "npm":
		return manager{name: "npm", install: "npm install --include=dev --no-audit --no-fund --no-package-lock"}
	case name == "yarn" && !strings.HasPrefix(version, "1."):
		m.release, m.install = "@yarnpkg/cli-dist@"+version, "touch yarn.lock && yarn install --no-immutable"
	}
	return m
}

// installPackages brings each folder's packages to what its lock file says.
func (b *build) installPackages(ctx context.Context) (managers, error) {
	all := make(managers)
	for _, dir := range b.request.Installs {
		m, err := b.provideManager(ctx, chooseManager(filepath.Join(b.space.project, dir)))
		if all[dir] = m; err != nil {
			return nil, err
		}
		if slices.Contains(b.request.Builds, dir) && shellline.InstallsOwnFolder(b.request.App.Bundle.Build) {
			continue
		}
		if err := b.installFolder(ctx, dir, m); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// provideManager installs pnpm or yarn into the workspace, if the server lacks it or the project names its version.
func (b *build) provideManager(ctx context.Context, m manager) (manager, error) {
	if _, err := findProgram(m.name, "/", withProjectTools(b.env, b.space.project, b.space.project)); err == nil && !m.pinned {
		return m, nil
	}
	if _, err := findProgram("npm", "/", withProjectTools(b.env, b.space.project, b.space.project)); err != nil {
		return m, api.Errorf(api.CodeFailed, "", "npm is not installed there, or not in the node's PATH").WithReason(api.ReasonNoNPM)
	}
	m.tools = filepath.Join(b.space.home, "tools", foldername.Of(m.release))
	if exists(filepath.Join(m.tools, "node_modules", ".package-lock.json")) { // npm writes it last
		return m, nil
	}
	return m, b.runStep(ctx, ".", manager{}, installTool(m.tools, m.release))
}

// identifyNode returns a text that changes with the build's Node.js. The program is not run: the app's user may have chosen it.
func (b *build) identifyNode() string {
	if b.node.Version != "" {
		return b.node.Version
	}
	program, _ := findProgram("node", "/", b.env)
	info, err := os.Stat(program)
	if err != nil {
		return ""
	}
	return fmt.Sprint(program, info.Size(), info.ModTime().Unix())
}

// maxMade is how many files of an install are remembered.
const maxMade = 256

func (b *build) installFolder(ctx context.Context, dir string, m manager) error {
	folder, state := filepath.Join(b.space.project, dir), b.space.state
	inputs, reusable, err := hashInstallInputs(folder, m)
	sources, unlisted := listSourceFiles(folder)
	if err := cmp.Or(err, unlisted); err != nil {
		return err
	}
	inputs += " " + b.identifyNode() + " " + m.release
	if reusable && state.Installed[dir] == installKey(folder, inputs) {
		b.say("%s", strings.TrimPrefix(dir+": the packages are unchanged", ".: "))
		for _, script := range installScripts(readManifest(folder)) { // what they make is outside node_modules
			if err := b.runStep(ctx, dir, m, m.name+" run "+script); err != nil {
				return err
			}
		}
		missing := slices.IndexFunc(state.Made[dir], func(file string) bool { return !exists(filepath.Join(folder, file)) })
		if missing < 0 {
			return nil
		}
		b.say("but their install makes %s", state.Made[dir][missing])
	}
	delete(state.Installed, dir)
	if err := b.space.saveState(); err != nil {
		return err
	}
	if err := b.runStep(ctx, dir, m, m.install); err != nil {
		return err
	}
	made, err := listSourceFiles(folder)
	if err != nil {
		return err
	}
	slices.Sort(sources)
	made = slices.DeleteFunc(made, func(file string) bool {
		_, isSource := slices.BinarySearch(sources, file)
		return isSource
	})
	state.Installed[dir], state.Made[dir] = installKey(folder, inputs), made[:min(len(made), maxMade)]
	return b.space.saveState()
}

func installScripts(m manifest) []string {
	return slices.DeleteFunc([]string{"preinstall", "install", "postinstall", "prepare"},
		func(name string) bool { return m.Scripts[name] == "" })
}

// hashInstallInputs covers the files that decide what an install makes. reusable is false if any source may have a part in it.
func hashInstallInputs(folder string, m manager) (sum string, reusable bool, err error) {
	names := []string{manifestName, "package-lock.json", "npm-shrinkwrap.json", "pnpm-lock.yaml", "pnpm-workspace.yaml", ".pnpmfile.cjs",
		"yarn.lock", "bun.lock", "bun.lockb", "bunfig.toml", ".npmrc", ".yarnrc", ".yarnrc.yml", "binding.gyp"}
	files, err := listSourceFiles(folder)
	hash, reusable := sha256.New(), true
	for _, file := range files {
		base := path.Base(file)
		if !slices.Contains(names, base) && !slices.Contains([]string{".patch", ".prisma", ".tgz"}, path.Ext(file)) {
			continue
		}
		text := readInput(filepath.Join(folder, file))
		fmt.Fprintf(hash, "%q %d %s", file, len(text), text)
		isInnerPackage := base == manifestName && file != manifestName
		copiesFolders := base == manifestName && m.name != "npm" && bytes.Contains(text, []byte(`"file:`))
		if base == "binding.gyp" || copiesFolders || isInnerPackage &&
			len(installScripts(readManifest(filepath.Join(folder, path.Dir(file))))) > 0 {
			reusable = false
		}
	}
	return hex.EncodeToString(hash.Sum(nil)), reusable, err
}

// installKey adds the managers' own records to the inputs, so that it differs after a build has pruned the packages, or a move has failed.
func installKey(folder, inputs string) string {
	hash := sha256.New()
	for _, record := range []string{"node_modules/.package-lock.json", "node_modules/.modules.yaml", "node_modules/.yarn-integrity",
		"node_modules/.yarn-state.yml", ".pnp.cjs"} {
		hash.Write(readInput(filepath.Join(folder, record)))
	}
	return inputs + " " + hex.EncodeToString(hash.Sum(nil))
}
