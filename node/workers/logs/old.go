package logs

import (
	"errors"
	"os"
	"path/filepath"
	"time"
)

// RemoveOld deletes the stored logs of apps that nobody wants any more, once nothing was written to them for age: whoever deleted an app may
// still want to read why. It returns which.
func (b *Book) RemoveOld(age time.Duration, wanted func(app string) bool) ([]string, error) {
	var gone []string
	var errs []error
	for _, app := range b.listApps() {
		if fi, err := os.Stat(b.appDir(app)); err != nil || !fi.IsDir() || wanted(app) || time.Since(lastWrite(b.appDir(app))) < age {
			continue
		}
		if err := b.Remove(app); err != nil {
			errs = append(errs, err)
			continue
		}
		gone = append(gone, app)
	}
	return gone, errors.Join(errs...)
}

// lastWrite is when a file of the folder was written last.
func lastWrite(dir string) time.Time {
	var last time.Time
	paths, _ := filepath.Glob(filepath.Join(dir, "*"))
	for _, path := range append(paths, dir) {
		if fi, err := os.Stat(path); err == nil && fi.ModTime().After(last) {
			last = fi.ModTime()
		}
	}
	return last
}
