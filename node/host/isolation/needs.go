package isolation

import (
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
	"meshnode/store/spec"
)

// Limits of the search in a release. Beyond them, only open files and settings count.
const (
	maxSourceBytes  = 1 << 20
	maxScannedBytes = 16 << 20
	maxNeededPaths  = 10_000
)

const (
	mayRead  = 0o4
	mayWrite = 0o2
	mayEnter = 0o1
)

var (
	absolutePathRE = regexp.MustCompile("(?m)(?:^|[\\s\"'`=>]|file:/{0,2}|sqlite:/{0,3})(/[\\w.@-]+(?:/[\\w.@-]+)*)")
	homePathRE     = regexp.MustCompile("(?:homedir\\(\\)|\\bHOME\\b|~/)[}\"'`,+ )]*/?([\\w.@-]*\\w)")
	rootCommandRE  = regexp.MustCompile("(?:exec|spawn)(?:File)?(?:Sync)?\\(\\s*[\"'`](sudo|systemctl|docker|meshnode)\\b")
	rootWordRE     = regexp.MustCompile(`(?m)^(?:[^#\n]*[\s/;|&(])?(sudo|systemctl|docker|meshnode)\s+-*[a-z]`)
	sourceFileRE   = regexp.MustCompile(`\.([cm]?[jt]s|json|py|rb|php|sh|toml|ini|conf)$|^\.env`)
)

// Needs collects what a project that runs as root seems to use outside its own folders.
type Needs struct {
	Own     []string // folders that the project's user will get
	Home    string   // the home folder that the project has had
	paths   map[string]bool
	command string
}

// AddPath notes a file or folder.
func (n *Needs) AddPath(path string) {
	if n.paths == nil {
		n.paths = make(map[string]bool)
	}
	if len(n.paths) < maxNeededPaths {
		n.paths[filepath.Clean(path)] = true
	}
}

// AddText notes the paths and the commands that code or a setting names.
func (n *Needs) AddText(text string) {
	for _, match := range absolutePathRE.FindAllStringSubmatch(text, -1) {
		n.AddPath(match[1])
	}
	for _, match := range homePathRE.FindAllStringSubmatch(text, -1) {
		path := filepath.Join(n.Home, match[1])
		if _, err := os.Lstat(path); err == nil {
			n.AddPath(path)
		}
	}
	if match := rootCommandRE.FindStringSubmatch(text); match != nil {
		n.command = match[1]
	}
}

// AddScript is AddText for lines of a shell that the project runs.
func (n *Needs) AddScript(text string) {
	n.AddText(text)
	if match := rootWordRE.FindStringSubmatch(text); match != nil {
		n.command = match[1]
	}
}

// AddSources reads a release's own code. Packages, and the output of frameworks, name many paths that they never use.
func (n *Needs) AddSources(folder string, command []string) {
	left := maxScannedBytes
	_ = filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error { // what cannot be read is not run either
		switch {
		case err != nil:
			return nil //nolint:nilerr // go on with the rest
		case left <= 0:
			return filepath.SkipAll
		case entry.IsDir() && (entry.Name()[0] == '.' ||
			slices.Contains([]string{"node_modules", "vendor", "venv", "public"}, entry.Name())):
			return filepath.SkipDir
		case !entry.Type().IsRegular() || !sourceFileRE.MatchString(entry.Name()) || strings.Contains(entry.Name(), "lock"):
			return nil
		}
		text := readSource(path)
		left -= len(text)
		isShell := strings.HasSuffix(path, ".sh")
		if isShell && strings.Contains(strings.Join(command, " "), entry.Name()) {
			n.AddScript(text)
		} else if !isShell {
			n.AddText(text)
		}
		return nil
	})
}

func readSource(path string) string {
	file, err := rights.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	content, _ := io.ReadAll(io.LimitReader(file, maxSourceBytes)) // a part is better than nothing
	return string(content)
}

// FindLoss names something that the project would lose as that user, or returns "".
func (n *Needs) FindLoss(name string, u User) string {
	if n.command != "" {
		return "it runs " + n.command + ", which needs manages_cluster"
	}
	for _, path := range slices.Sorted(maps.Keys(n.paths)) {
		path = findExisting(path)
		isOwn := slices.ContainsFunc(n.Own, func(dir string) bool { return spec.Within(path, dir) })
		if !isOwn && !isSystemFolder(path) && !mayUse(u, path) {
			return "the user " + name + " would have no access to " + path
		}
	}
	return ""
}

// findExisting returns the path, or the folder in which it would be made.
func findExisting(path string) string {
	for path != "/" {
		if _, err := os.Stat(path); err == nil {
			break
		}
		path = filepath.Dir(path)
	}
	return path
}

// isSystemFolder is true for paths that say nothing: in code, /media or /home/news is far more often a URL's path than a file's.
func isSystemFolder(path string) bool {
	folders := strings.Fields("/ /bin /boot /etc /home /lib /lib64 /media /mnt /opt /root /run /sbin /srv /usr /var /var/lib /var/run")
	return slices.Contains(folders, path) ||
		spec.Within(path, "/proc") ||
		spec.Within(path, "/sys") ||
		spec.Within(path, "/dev")
}

// mayUse expects a need to write, except for programs and in the read-only folders of a system.
func mayUse(u User, path string) bool {
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil {
		return true
	}
	for _, start := range []string{path, resolved} {
		for dir := filepath.Dir(start); dir != "/"; dir = filepath.Dir(dir) {
			if readPermissions(u, dir)&mayEnter == 0 {
				return false
			}
		}
	}
	isReadOnly := slices.ContainsFunc([]string{"/usr", "/bin", "/sbin", "/lib", "/lib64", "/etc"},
		func(dir string) bool { return spec.Within(resolved, dir) })
	info, err := os.Stat(resolved)
	isProgram := err == nil && info.Mode().IsRegular() && info.Mode()&0o100 != 0
	needed := uint32(mayRead | mayWrite)
	if isReadOnly || isProgram {
		needed = mayRead
	}
	return readPermissions(u, resolved)&needed == needed
}

func readPermissions(u User, path string) uint32 {
	var st unix.Stat_t
	switch {
	case unix.Stat(path, &st) != nil:
		return 0
	case int(st.Uid) == u.UID:
		return st.Mode >> 6 & 0o7
	case int(st.Gid) == u.GID:
		return st.Mode >> 3 & 0o7
	}
	return st.Mode & 0o7
}
