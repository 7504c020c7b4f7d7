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

	"meshnode/node/api"
	"meshnode/node/appfile"
	"meshnode/node/host/stat"
)

// CheckModules says why the installed packages are not those that the project names; empty if they are. Packages for development and
// optional ones may be missing. absent is true if none are installed at all.
func (p *Project) CheckModules() (why string, absent bool) {
	for _, dir := range p.FindInstallFolders() {
		if lacksInstall(dir) {
			if p.needsPackages(dir) {
				return "there is no node_modules here", true
			}
		} else if why = cmp.Or(p.findMissingPackage(dir), compareWithLock(dir)); why != "" {
			return why, false
		}
	}
	return "", false
}

// HasPackagesHere reports whether an install has run on this machine, or none is needed.
func (p *Project) HasPackagesHere() bool {
	return !slices.ContainsFunc(p.FindInstallFolders(), lacksInstall)
}

func lacksInstall(dir string) bool {
	return !stat.MayExist(filepath.Join(dir, "node_modules")) && !stat.MayExist(filepath.Join(dir, plugAndPlay))
}

// needsPackages reports whether a package that is installed in a folder needs others to run.
func (p *Project) needsPackages(dir string) bool {
	folders := append(p.listAppFolders(), dir)
	if IsWorkspace(dir) && p.Root == dir {
		folders = append(folders, ListPackages(dir)...)
	}
	return slices.ContainsFunc(folders, func(folder string) bool {
		m, _ := ReadManifest(folder)
		program, _, _ := strings.Cut(m.Scripts["start"], " ")
		return Related(dir, folder) && (len(m.Needs) > 0 || m.Has(program))
	})
}

func (p *Project) findMissingPackage(top string) string {
	for _, dir := range p.listAppFolders() {
		if stat.MayExist(filepath.Join(top, plugAndPlay)) || !appfile.Within(top, dir) {
			continue
		}
		m, _ := ReadManifest(dir)
		for _, name := range slices.Sorted(maps.Keys(m.Needs)) {
			at := dir
			for at != "/" && !stat.MayExist(filepath.Join(at, "node_modules", name)) {
				at = filepath.Dir(at)
			}
			if at == "/" {
				return "the package " + name + " is not installed"
			}
		}
	}
	return ""
}

// installRecord is a file in which a package manager lists what it has installed, in words that its lock file has too.
type installRecord struct {
	lock, file string
	entry      *regexp.Regexp
}

func listInstallRecords() []installRecord {
	return []installRecord{
		{"pnpm-lock.yaml", "node_modules/.pnpm/lock.yaml", regexp.MustCompile(`integrity: ([\w+/=-]+)`)},
		{"yarn.lock", "node_modules/.yarn-integrity", regexp.MustCompile(`": "https?://[^"]*(/[^/"#]+\.tgz)`)},
		{"yarn.lock", "node_modules/.yarn-state.yml", regexp.MustCompile(`(?m)^("[^"]+@npm:[^"]+"):`)},
		{"yarn.lock", plugAndPlay, regexp.MustCompile(`\["(npm:\d[^"]*"), \{`)},
	}
}

var bunPackage = regexp.MustCompile(`(?m)^    "([^"]+)": \["([^"]+)@(\d[^"]*)"`)

// compareWithLock looks for an installed package that the lock file does not have. With several lock files, one that fits is enough.
func compareWithLock(dir string) (why string) {
	for _, name := range listLockFiles(dir) {
		if lock := ReadText(dir, name); !differsFromLock(dir, name, lock) {
			return ""
		}
		why = cmp.Or(why, fmt.Sprintf("the installed packages are not those of %s", name))
	}
	return why
}

func differsFromLock(dir, name, lock string) bool {
	for _, record := range listInstallRecords() {
		if record.lock == name && slices.ContainsFunc(record.entry.FindAllStringSubmatch(ReadText(dir, record.file), -1),
			func(entry []string) bool { return !strings.Contains(lock, entry[1]) }) {
			return true
		}
	}
	if name == "bun.lock" {
		return slices.ContainsFunc(bunPackage.FindAllStringSubmatch(lock, -1), func(entry []string) bool {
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
		return false // another manager has installed, in its own layout
	}
	_ = json.Unmarshal([]byte(lock), &npm) // then it lists nothing
	for folder, locked := range npm.Packages {
		if !strings.Contains(folder, "node_modules/") || locked.Link {
			continue
		}
		version, installed := readVersion(dir, folder)
		mayLack := locked.Dev || locked.Optional || locked.DevOptional || locked.Peer || IsWorkspace(dir)
		if installed && !strings.Contains(version, locked.Version) || !installed && !mayLack {
			return true
		}
	}
	return false
}

func readVersion(dir, folder string) (version string, installed bool) {
	var m struct{ Version string }
	err := json.Unmarshal([]byte(ReadText(filepath.Join(dir, folder), "package.json")), &m)
	return m.Version, err == nil
}

// InstallAndBuild returns the line of a shell that does on this machine what a server would do.
func (p *Project) InstallAndBuild(install bool) string {
	var lines []string
	own, folders := filepath.Join(p.Root, p.Within), p.FindInstallFolders()
	add := func(dir, line string) {
		if rel, _ := filepath.Rel(p.Root, dir); rel != "." {
			line = "(cd " + api.Word(rel) + " && " + line + ")"
		}
		lines = append(lines, line)
	}
	manager := "npm"
	for _, dir := range folders {
		line := "npm install --include=dev"
		if locks := listLockFiles(dir); len(locks) > 0 {
			line = cmp.Or(map[string]string{"pnpm": "pnpm install --frozen-lockfile", "yarn": "yarn install",
				"bun.": "bun install --frozen-lockfile"}[locks[0][:4]], "npm ci --include=dev")
		}
		if manager, _, _ = strings.Cut(line, " "); install {
			add(dir, line)
		}
	}
	whole := Project{Root: p.InstallRoot(), Apps: p.Apps}
	whole.Within = strings.TrimPrefix(strings.TrimPrefix(own, whole.Root), "/")
	for _, dir := range whole.findBuilds(own, folders) {
		add(dir, manager+" run "+findBuildScript(dir))
	}
	return strings.Join(lines, " && ")
}
