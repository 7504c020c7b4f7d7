package logs

import (
	"os"
	"path/filepath"
	"strings"

	"meshnode/node/portable/text/foldername"
)

// nameFile stores an app's name in its log folder if foldername.Of had to put a hash in the folder's name.
const nameFile = "name"

func (b *Book) appDir(app string) string { return filepath.Join(b.o.Dir, foldername.Of(app)) }

func (a *app) writeNameFile() error {
	if foldername.Of(a.name) == a.name {
		return nil
	}
	return os.WriteFile(filepath.Join(a.dir, nameFile), []byte(a.name), 0o640)
}

func (b *Book) listApps() []string {
	var out []string
	for _, entry := range names(b.o.Dir) {
		if strings.Contains(entry, foldername.HashSeparator) {
			name, err := os.ReadFile(filepath.Join(b.o.Dir, entry, nameFile))
			if err != nil || foldername.Of(string(name)) != entry {
				continue // not an app's log folder
			}
			entry = string(name)
		}
		out = append(out, entry)
	}
	return out
}

// chooseCustomMode returns the mode of a user-configured log file. A private file still stays world-readable inside the data folder (the
// parent of the log store's folder, book.o.Dir): the app must read it, and other users cannot enter the app's folders there.
func (a *app) chooseCustomMode(path string) os.FileMode {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.policy.Private && !strings.HasPrefix(path, filepath.Dir(a.book.o.Dir)+"/") {
		return 0o640
	}
	return 0o644
}
