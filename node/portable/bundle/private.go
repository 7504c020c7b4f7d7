package bundle

import (
	"bytes"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// takePrivate removes the private files, and returns their contents by path. A copy, such as Next.js makes for its standalone server,
// becomes a link to the original.
func (f *fileList) takePrivate(isPrivate func(string) bool) (map[string][]byte, error) {
	contents := make(map[string][]byte)
	for _, file := range f.files {
		if !file.Mode.IsRegular() || !isPrivate(file.Path) {
			continue
		}
		content, err := readSmallBytes(filepath.Join(f.dir, file.Path))
		if err != nil {
			return nil, err
		}
		contents[file.Path] = content
	}
	f.dropFiles(func(file File) bool { _, isTaken := contents[file.Path]; return isTaken })
	for _, original := range slices.Sorted(maps.Keys(contents)) {
		for i, file := range f.files {
			if f.isCopy(file, original, contents[original]) {
				target, _ := filepath.Rel(path.Dir(file.Path), original) // both are relative
				f.files[i], f.bytes = File{Path: file.Path, Mode: fs.ModeSymlink | 0o777, Link: filepath.ToSlash(target)}, f.bytes-file.Size
			}
		}
	}
	return contents, nil
}

func (f *fileList) isCopy(file File, original string, content []byte) bool {
	if path.Base(file.Path) != path.Base(original) || !file.Mode.IsRegular() || strings.Contains("/"+file.Path, "/node_modules/") {
		return false
	}
	other, err := readSmallBytes(filepath.Join(f.dir, file.Path))
	return err == nil && bytes.Equal(other, content)
}

func (f *fileList) dropFiles(isDropped func(File) bool) {
	kept := 0
	for i, file := range f.files {
		if isDropped(file) {
			f.bytes -= file.Size
			continue
		}
		f.files[kept], f.stamps[kept] = file, f.stamps[i]
		kept++
	}
	f.files, f.stamps = f.files[:kept], f.stamps[:kept]
}

// selectFiles removes from the list what is not packed, and edits the rest. It returns the private files.
func (s Source) selectFiles(f *fileList, listedAt time.Time) (private map[string][]byte, err error) {
	if !s.SkipSecretScan { // first, since not even a secret file may give the cluster key to an app
		f.dropSecrets(s.Secrets)
	}
	if s.IsPrivate != nil {
		private, err = f.takePrivate(s.IsPrivate)
	}
	if err != nil {
		return nil, err
	}
	if s.Edit != nil {
		err = f.editFiles(s.IsEdited, s.Edit, listedAt)
	}
	return private, err
}
