package appdata

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"meshnode/store/wholefile"
)

// disksFile returns the file that lists, one per line, a project's shared paths seen on a different disk than the data folder.
func (l *Layout) disksFile(project string) string {
	return filepath.Join(l.opts.Folder, "disks", project)
}

// findUnmounted records which shared paths are on another disk, and returns the recorded ones that no longer are. Without the record,
// the mount point of a missing disk would look like a folder that the app has emptied.
func (l *Layout) findUnmounted(project string, paths []string) (unmounted []string) {
	var dataStat, st unix.Stat_t
	if unix.Stat(l.opts.Folder, &dataStat) != nil {
		return nil
	}
	file := l.disksFile(project)
	record, _ := os.ReadFile(file) // most projects have none
	for _, path := range slices.Compact(slices.Sorted(slices.Values(paths))) {
		name := filepath.Join(l.opts.Folder, sharedFolder, project, path)
		// The nearest folder counts: on overlayfs, a file can report another device than its folder.
		for (unix.Stat(name, &st) != nil || st.Mode&unix.S_IFMT != unix.S_IFDIR) && name != filepath.Dir(name) {
			name = filepath.Dir(name)
		}
		switch isRecorded := slices.Contains(strings.Split(string(record), "\n"), path); {
		case isRecorded && st.Dev == dataStat.Dev:
			unmounted = append(unmounted, path)
		case !isRecorded && st.Dev != dataStat.Dev:
			record = append(record, path+"\n"...)
			if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), wholefile.Write(file, record, 0o600)); err != nil {
				l.log.Debug("the disk of a shared path is not recorded yet", "err", err)
			}
		}
	}
	return unmounted
}

func areOnSameDisk(a, b string) bool {
	var statA, statB unix.Stat_t
	return unix.Stat(a, &statA) == nil && unix.Stat(b, &statB) == nil && statA.Dev == statB.Dev
}
