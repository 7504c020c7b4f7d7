package project

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/text/packagejson"
)

// CheckModules returns why the installed packages do not match package.json or the lock file, or "" if they match. Dev and optional
// dependencies may be missing. absent is true if nothing is installed at all.
func (p *Project) CheckModules() (reason string, absent bool) {
	for _, dir := range p.FindInstallFolders() {
		if lacksInstall(dir) {
			if p.hasRuntimeDeps(dir) {
				return "there is no node_modules here", true
			}
		} else if reason = cmp.Or(p.findMissingPackage(dir), findLockMismatch(dir)); reason != "" {
			return reason, false
		}
	}
	return "", false
}

// IsInstalled reports whether an install has run on this machine, or none is needed.
func (p *Project) IsInstalled() bool {
	return !slices.ContainsFunc(p.FindInstallFolders(), lacksInstall)
}

func lacksInstall(dir string) bool {
	return !stat.MayExist(filepath.Join(dir, "node_modules")) && !stat.MayExist(filepath.Join(dir, pnpFile))
}

func (p *Project) hasRuntimeDeps(dir string) bool {
	folders := append(p.listAppFolders(), dir)
	if IsWorkspace(dir) && p.Root == dir {
		folders = append(folders, ListPackages(dir)...)
	}
	return slices.ContainsFunc(folders, func(folder string) bool {
		m, _ := ReadManifest(folder)
		program, _, _ := strings.Cut(m.Scripts["start"], " ")
		return AreNested(dir, folder) && (len(m.Deps) > 0 || m.HasDep(program))
	})
}

func (p *Project) findMissingPackage(root string) string {
	for _, dir := range p.listAppFolders() {
		if stat.MayExist(filepath.Join(root, pnpFile)) || !appfile.IsWithin(root, dir) {
			continue
		}
		m, _ := ReadManifest(dir)
		for _, name := range slices.Sorted(maps.Keys(m.Deps)) {
			parent := dir
			for parent != "/" && !stat.MayExist(filepath.Join(parent, "node_modules", name)) {
				parent = filepath.Dir(parent)
			}
			if parent == "/" {
				return "the package " + name + " is not installed"
			}
		}
	}
	return ""
}

// installRecord describes a package manager's file of installed packages. entry captures strings that must also be in the lock file.
type installRecord struct {
	lock, file string
	entry      *regexp.Regexp
}

func listInstallRecords() []installRecord {
	return []installRecord{
		{"pnpm-lock.yaml", "node_modules/.pnpm/lock.yaml", regexp.MustCompile(`integrity: ([\w+/=-]+)`)},
		{"yarn.lock", "node_modules/.yarn-integrity", regexp.MustCompile(`": "https?://[^"]*(/[^/"#]+\.tgz)`)},
		{"yarn.lock", "node_modules/.yarn-state.yml", regexp.MustCompile(`(?m)^("[^"]+@npm:[^"]+"):`)},
		{"yarn.lock", pnpFile, regexp.MustCompile(`\["(npm:\d[^"]*"), \{`)},
	}
}

var bunPackageRE = regexp.MustCompile(`(?m)^    "([^"]+)": \["([^"]+)@(\d[^"]*)"`)

func findLockMismatch(dir string) (reason string) {
	for _, name := range listLockFiles(dir) {
		if lock := ReadText(dir, name); !differsFromLock(dir, name, lock) {
			return ""
		}
		reason = cmp.Or(reason, fmt.Sprintf("the installed packages are not those of %s", name))
	}
	return reason
}

func differsFromLock(dir, name, lock string) bool {
	for _, record := range listInstallRecords() {
		if record.lock == name && slices.ContainsFunc(record.entry.FindAllStringSubmatch(ReadText(dir, record.file), -1),
			func(entry []string) bool { return !strings.Contains(lock, entry[1]) }) {
			return true
		}
	}
	if name == "bun.lock" {
		return slices.ContainsFunc(bunPackageRE.FindAllStringSubmatch(lock, -1), func(entry []string) bool {
			version, installed := readVersion(dir, "node_modules/"+entry[1])
			return installed && entry[1] == entry[2] && version != entry[3]
		})
	}
	var npm struct {
		Packages map[string]struct {
			Version                                string
			Dev, Optional, DevOptional, Peer, Link bool
		}
	}
	if !strings.HasSuffix(name, ".json") || !stat.MayExist(filepath.Join(dir, "node_modules/.package-lock.json")) {
		return false // installed by another package manager, with a different layout
	}
	_ = json.Unmarshal([]byte(lock), &npm) // an invalid lock file counts as empty
	for folder, locked := range npm.Packages {
		if !strings.Contains(folder, "node_modules/") || locked.Link {
			continue
		}
		version, installed := readVersion(dir, folder)
		optional := locked.Dev ||
			locked.Optional ||
			locked.DevOptional ||
			locked.Peer ||
			IsWorkspace(dir)
		if (installed && !strings.Contains(version, locked.Version)) ||
			(!installed && !optional) {
			return true
		}
	}
	return false
}

func readVersion(dir, folder string) (version string, installed bool) {
	var m struct{ Version string }
	err := packagejson.Decode([]byte(ReadText(filepath.Join(dir, folder), "package.json")), &m)
	return m.Version, err == nil
}

// BuildCommand returns a shell command that builds the project locally as a server would, after an optional package install.
func (p *Project) BuildCommand(install bool) string {
	var lines []string
	add := func(dir, line string) {
		if rel, _ := filepath.Rel(p.Root, dir); rel != "." {
			line = "(cd " + api.ShellQuote(rel) + " && " + line + ")"
		}
		lines = append(lines, line)
	}
	manager := "npm"
	for _, dir := range p.FindInstallFolders() {
		line := "npm install --include=dev"
		if locks := listLockFiles(dir); len(locks) > 0 {
			// The first four characters of a lock file's name identify its package manager.
			line = cmp.Or(map[string]string{"pnpm": "pnpm install --frozen-lockfile", "yarn": "yarn install",
				"bun.": "bun install --frozen-lockfile"}[locks[0][:4]], "npm ci --include=dev")
		}
		if manager, _, _ = strings.Cut(line, " "); install {
			add(dir, line)
		}
	}
	for _, dir := range p.listBuildFolders() {
		add(dir, manager+" run "+FindBuildScript(dir))
	}
	return strings.Join(lines, " && ")
}
