package wholefile

import (
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/google/renameio/v2"
)

// Write replaces a file atomically. Many files hold secrets, so the temporary file is created next to path, never in a shared folder.
func Write(path string, data []byte, mode os.FileMode) error {
	return renameio.WriteFile(path, data, mode, renameio.WithTempDir(filepath.Dir(path)))
}

var renameioTempName = regexp.MustCompile(`^\..+[0-9]{9,19}$`)

// staleAfter is the age at which a temporary file counts as abandoned. No write takes that long.
const staleAfter = time.Minute

// Sweep removes the temporary files that writes interrupted by a crash have left in dir.
func Sweep(dir string) {
	entries, _ := os.ReadDir(dir) // a missing folder needs no cleanup
	for _, f := range entries {
		if info, err := f.Info(); err == nil && info.Mode().IsRegular() && renameioTempName.MatchString(f.Name()) &&
			time.Since(info.ModTime()) > staleAfter {
			_ = os.Remove(filepath.Join(dir, f.Name())) // the next start tries again
		}
	}
}
