package previews

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"syscall"

	"meshnode/node/portable/api"
)

// guardDisk ends a preview that holds more of a nearly full disk than is left. A deploy brings a preview back, whereas a full disk
// would stop production's writes.
func (s *Sweeper) guardDisk(ctx context.Context) error {
	paths := s.listPaths()
	if len(paths) == 0 {
		return nil
	}
	free, isLow := s.opts.MeasureDisk()
	if !isLow {
		return nil
	}
	state := s.config.State()
	all, err := s.list(state)
	if err != nil {
		return err
	}
	for id := range paths {
		if !hasID(all, id) { // the removal of an ended one may suffice
			return nil
		}
	}
	for _, r := range all {
		size := measureFolders(append(paths[r.ID], s.opts.ListUserFolders(r.ID)...))
		if size <= free {
			continue
		}
		err = s.remove(ctx, state, r.Project)
		if err != nil {
			return err
		}
		s.opts.Record(api.Event{Kind: eventKind, Text: fmt.Sprintf(
			"the preview %s of %s was deleted, because it took %d MiB of a disk with %d MiB left", r.Name, r.Of, size>>20, free>>20)})
		return nil // its space may suffice
	}
	return nil
}

// measureFolders counts blocks, because a file may be sparse or preallocated. It follows no link, and skips what it cannot read.
func measureFolders(folders []string) (size uint64) {
	const blockBytes = 512 // stat(2)
	for _, folder := range folders {
		_ = filepath.WalkDir(folder, func(path string, _ fs.DirEntry, _ error) error {
			var st syscall.Stat_t
			if syscall.Lstat(path, &st) == nil {
				size += uint64(st.Blocks) * blockBytes
			}
			return nil
		})
	}
	return size
}
