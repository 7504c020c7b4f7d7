package tasks

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/host/rights"
	"meshnode/node/portable/text/packagejson"
	"meshnode/node/portable/text/shellline"
)

const manifestName = "package.json"

// packageDefaults returns environment variables that disable prompts and keep packages inside the project.
func packageDefaults() []string {
	return []string{"npm_config_update_notifier=false", "COREPACK_ENABLE_DOWNLOAD_PROMPT=0", "YARN_ENABLE_GLOBAL_CACHE=false"}
}

func (m pkgManager) addToPath(env []string) []string {
	if m.toolsDir == "" {
		return env
	}
	if m.pkg == standalonePNPM { // it would switch to the pinned version
		env = append(slices.Clip(env), "pnpm_config_pm_on_fail=ignore")
	}
	return prependPath(env, filepath.Join(m.toolsDir, "node_modules", ".bin"))
}

// managers is keyed by the folder of the lock file.
type managers map[string]pkgManager

func (all managers) findNearest(dir string) pkgManager {
	for ; ; dir = path.Dir(dir) {
		if m, ok := all[dir]; ok {
			return m
		} else if dir == "." {
			return pkgManager{name: "npm"}
		}
	}
}

type manifest struct {
	PackageManager string                 `json:"packageManager"`
	Scripts        packagejson.Strings    `json:"scripts"`
	Engines        packagejson.Strings    `json:"engines"`
	DevEngines     packagejson.DevEngines `json:"devEngines"`
	AllowScripts   any                    `json:"allowScripts"`
}

const maxInputBytes = 64 << 20

// readInput returns nil for an unreadable file. The package manager reports the error if it needs the file.
func readInput(name string) []byte {
	f, err := rights.Open(name)
	if err != nil {
		return nil
	}
	defer f.Close()
	text, _ := io.ReadAll(io.LimitReader(f, maxInputBytes))
	return text
}

func readManifest(dir string) (m manifest) {
	_ = packagejson.Decode(readInput(filepath.Join(dir, manifestName)), &m) // the package manager reports errors
	return m
}

func (b *build) installPackages(ctx context.Context) (managers, error) {
	all := make(managers)
	for _, dir := range b.request.Installs {
		m, err := b.ensureManager(ctx, chooseManager(filepath.Join(b.ws.project, dir)))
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

// nodeFingerprint identifies the build's Node.js without running it: the app may have chosen the binary, so it is untrusted.
func (b *build) nodeFingerprint() string {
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

const maxGeneratedFiles = 256

func (b *build) installFolder(ctx context.Context, dir string, m pkgManager) error {
	folder, state := filepath.Join(b.ws.project, dir), b.ws.state
	inputs, reusable, err := hashInstallInputs(folder, m)
	sources, listErr := listSourceFiles(folder)
	if err := cmp.Or(err, listErr); err != nil {
		return err
	}
	inputs += " " + b.nodeFingerprint() + " " + m.pkg
	if reusable && state.Installed[dir] == installKey(folder, inputs) {
		b.printLine("%s", strings.TrimPrefix(dir+": the packages are unchanged", ".: "))
		for _, script := range installScripts(readManifest(folder)) { // their output is outside the cached node_modules
			if err := b.runShell(ctx, dir, m, m.name+" run "+script); err != nil {
				return err
			}
		}
		missing := slices.IndexFunc(state.Generated[dir], func(file string) bool { return !pathExists(filepath.Join(folder, file)) })
		if missing < 0 {
			return nil
		}
		b.printLine("but their install makes %s", state.Generated[dir][missing])
	}
	delete(state.Installed, dir)
	if err := b.ws.saveState(); err != nil {
		return err
	}
	if err := b.runShell(ctx, dir, m, m.install); err != nil {
		return err
	}
	generated, err := listSourceFiles(folder)
	if err != nil {
		return err
	}
	slices.Sort(sources)
	generated = slices.DeleteFunc(generated, func(file string) bool {
		_, isSource := slices.BinarySearch(sources, file)
		return isSource
	})
	state.Installed[dir], state.Generated[dir] = installKey(folder, inputs), generated[:min(len(generated), maxGeneratedFiles)]
	return b.ws.saveState()
}

func installScripts(m manifest) []string {
	return slices.DeleteFunc([]string{"preinstall", "install", "postinstall", "prepare"},
		func(name string) bool { return m.Scripts[name] == "" })
}

// hashInstallInputs hashes the files that determine an install's result. reusable is false if other source files may affect it too.
func hashInstallInputs(folder string, m pkgManager) (sum string, reusable bool, err error) {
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
		copiesLocalDeps := base == manifestName && m.name != "npm" && bytes.Contains(text, []byte(`"file:`))
		if base == "binding.gyp" || copiesLocalDeps || (isInnerPackage &&
			len(installScripts(readManifest(filepath.Join(folder, path.Dir(file))))) > 0) {
			reusable = false
		}
	}
	return hex.EncodeToString(hash.Sum(nil)), reusable, err
}

// installKey combines inputs with the package managers' state files, so the key changes if packages were pruned or not carried over.
func installKey(folder, inputs string) string {
	hash := sha256.New()
	for _, record := range []string{"node_modules/.package-lock.json", "node_modules/.modules.yaml", "node_modules/.yarn-integrity",
		"node_modules/.yarn-state.yml", ".pnp.cjs"} {
		hash.Write(readInput(filepath.Join(folder, record)))
	}
	return inputs + " " + hex.EncodeToString(hash.Sum(nil))
}
