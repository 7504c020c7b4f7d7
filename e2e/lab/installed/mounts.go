package installed

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/portable/api"
)

// WithOwnAccounts returns the start of a command line that runs a program with an overlay of /etc, kept in stateDir, so that the users
// it creates do not appear on this machine. These users can reach the programs in PATH, and appPaths, also if those are in root's home.
func WithOwnAccounts(stateDir string, appPaths ...string) []string {
	const overlay = `mkdir -p "$0/changes"
mount -n -t overlay -o "lowerdir=/etc,upperdir=$0/changes,workdir=$(mktemp -d -p "$0")" overlay /etc
`
	paths := slices.Concat(appPaths, filepath.SplitList(os.Getenv("PATH")), []string{os.TempDir()})
	return []string{"unshare", "--mount", "--propagation", "slave", "sh", "-ec", overlay + exposePaths(paths) + `exec "$@"`, stateDir}
}

// exposePaths returns a script that covers each closed folder on the way to paths with an open one, which has only the entries that lead
// to them. The machine's own folders keep their modes.
func exposePaths(paths []string) string {
	entries := map[string][]string{}
	for _, path := range paths {
		path, _ = filepath.EvalSymlinks(path) // a missing path is skipped
		for ; filepath.IsAbs(path) && path != "/"; path = filepath.Dir(path) {
			parent, name := filepath.Dir(path), api.ShellQuote(filepath.Base(path))
			info, err := os.Stat(parent)
			if err == nil && info.Mode()&0o001 == 0 && !slices.Contains(entries[parent], name) {
				entries[parent] = append(entries[parent], name)
			}
		}
	}
	var script strings.Builder
	for _, dir := range slices.Sorted(maps.Keys(entries)) {
		// The working directory stays in the covered folder.
		fmt.Fprintf(&script, `(cd %s; mount -n -t tmpfs -o mode=755 none "$PWD"
for name in %s; do mount -n --no-canonicalize --rbind -o X-mount.mkdir "./$name" "$PWD/$name"; done)
`, api.ShellQuote(dir), strings.Join(entries[dir], " "))
	}
	return script.String()
}

// OpenTempDir lets every user enter a temporary folder and its parents, which Go creates for their owner alone.
func OpenTempDir(dir string) error {
	for ; strings.HasPrefix(dir, filepath.Clean(os.TempDir())+"/"); dir = filepath.Dir(dir) {
		info, err := os.Stat(dir)
		if err == nil {
			err = os.Chmod(dir, info.Mode()|0o055)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
