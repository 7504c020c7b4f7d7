package project

import (
	"bytes"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/node/host/stat"
)

// maxSearchedEntries limits the ignored files and folders whose copies are looked for.
const maxSearchedEntries = 1000

// findCopies keeps what a build has copied into its output, as Vite does with public/, on this machine with its original.
func (s *selector) findCopies() {
	var outputs, originals []string
	for _, entry := range slices.Sorted(maps.Keys(s.ignored)) {
		name := strings.TrimSuffix(entry, "/")
		switch {
		case name != entry && hasOutputName(path.Base(name)):
			outputs = append(outputs, name)
		case s.local[entry] || !s.visited[name]: // the ignore file has the others
			originals = append(originals, entry)
		}
	}

	for _, original := range originals[:min(len(originals), maxSearchedEntries)] {
		for _, output := range outputs {
			copied := s.findCopy(original, output)
			if copied == "" {
				continue
			}
			s.local[copied] = true
			if s.local[original] {
				s.Copies[copied] = original
			}
		}
	}
}

// findCopy tries the entry's path without its first folders, in the output and in its usual folders for browsers.
func (s *selector) findCopy(entry, output string) string {
	sample := findSample(s.Root, entry)
	for tail := entry; sample != "" && tail != ""; _, tail, _ = strings.Cut(tail, "/") {
		for _, folder := range []string{"/", "/client/", "/public/", "/browser/"} {
			copied := output + folder + tail
			if haveSameContents(filepath.Join(s.Root, sample), filepath.Join(s.Root, copied, strings.TrimPrefix(sample, entry))) {
				return copied
			}
		}
	}
	return ""
}

// findSample returns the entry itself, or the first file of a folder.
func findSample(root, entry string) (sample string) {
	_ = fs.WalkDir(os.DirFS(root), strings.TrimSuffix(entry, "/"), func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() {
			return nil
		}
		sample = name
		return fs.SkipAll
	})
	return sample
}

// haveSameContents compares the sizes, and the beginnings.
func haveSameContents(a, b string) bool {
	if !stat.IsRegular(a) || !stat.IsRegular(b) {
		return false
	}
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	if errA != nil || errB != nil || infoA.Size() != infoB.Size() {
		return false
	}
	return bytes.Equal(readStart(a, MaxSettingBytes), readStart(b, MaxSettingBytes))
}
