package logs

import (
	"os"
	"path/filepath"
	"strings"

	"meshnode/node/text/foldername"
)

// nameFile holds the name of an app whose folder does not say it.
const nameFile = "name"

// folder is where an app's output is kept.
func (b *Book) folder(app string) string { return filepath.Join(b.o.Dir, foldername.Of(app)) }

// label leaves the app's name in its folder, where the folder does not say it.
func (a *app) label() error {
	if foldername.Of(a.name) == a.name {
		return nil
	}
	return os.WriteFile(filepath.Join(a.dir, nameFile), []byte(a.name), 0o640)
}

// known are the apps that have a folder.
func (b *Book) known() []string {
	var out []string
	for _, entry := range names(b.o.Dir) {
		if strings.Contains(entry, foldername.MarkSign) {
			name, err := os.ReadFile(filepath.Join(b.o.Dir, entry, nameFile))
			if err != nil || foldername.Of(string(name)) != entry {
				continue // somebody else's
			}
			entry = string(name)
		}
		out = append(out, entry)
	}
	return out
}

// chooseCustomMode lets an app read a file in its own folders, which are closed as a whole.
func (a *app) chooseCustomMode(path string) os.FileMode {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.policy.Private && !strings.HasPrefix(path, filepath.Dir(a.book.o.Dir)+"/") {
		return 0o640
	}
	return 0o644
}
