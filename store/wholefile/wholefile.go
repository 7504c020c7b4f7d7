package wholefile

import (
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/google/renameio/v2"
)

// Write replaces a file. Until it is complete it lies beside its place, never in a folder for temporary files that all users share: many of these files hold secrets.
func Write(path string, text []byte, mode os.FileMode) error {
	return renameio.WriteFile(path, text, mode, renameio.WithTempDir(filepath.Dir(path)))
}

// begun is the name of a file that is not complete.
var begun = regexp.MustCompile(`^\..+[0-9]{9,19}$`)

// sweepAfter is the age at which such a file is abandoned: no write takes that long.
const sweepAfter = time.Minute

// Sweep removes from a folder what writes have left that a crash interrupted.
func Sweep(dir string) {
	all, _ := os.ReadDir(dir) // a folder that is not there holds nothing
	for _, f := range all {
		if info, err := f.Info(); err == nil && info.Mode().IsRegular() && begun.MatchString(f.Name()) && time.Since(info.ModTime()) > sweepAfter {
			_ = os.Remove(filepath.Join(dir, f.Name())) // the next start tries again
		}
	}
}
