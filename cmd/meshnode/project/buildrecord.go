package project

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"meshnode/node/host/stat"
	"meshnode/store/wholefile"
)

// BuildRecord is the file in the user's cache that says how deploy has last built a folder; empty if there is no cache. An output shows
// neither the variables that it was made with, nor whether its build has ended well.
type BuildRecord string

const unfinished = "unfinished"

// FindBuildRecord returns the record of a folder.
func FindBuildRecord(cache, dir string) BuildRecord {
	if name := ChunkCache(cache, dir); name != "" {
		return BuildRecord(name + "-build")
	}
	return ""
}

func hashOf(variables []string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(variables, "\x00"))))
}

// Begin notes a build that may never end.
func (r BuildRecord) Begin() { r.write(unfinished) }

// End notes how it has ended.
func (r BuildRecord) End(variables []string, succeeded bool) {
	if succeeded {
		r.write(hashOf(variables))
	} else {
		r.write("failed")
	}
}

func (r BuildRecord) write(text string) {
	dir := filepath.Dir(string(r))
	if home := filepath.Dir(filepath.Dir(dir)); r != "" && stat.MayExist(home) && os.MkdirAll(dir, 0o700) == nil {
		_ = wholefile.Write(string(r), []byte(text), 0o600) // without it, only the times of files count
	}
}

// Check says why an output of some time does not fit a deploy with these variables. known is false if another build has made it.
func (r BuildRecord) Check(built time.Time, variables []string) (why string, known bool) {
	info, err := os.Stat(string(r))
	switch text := ReadText("/", string(r)); {
	case err != nil || built.After(info.ModTime()) && text != unfinished:
		return "", false
	case len(text) != 2*sha256.Size:
		return "the last build has failed", true
	case text != hashOf(variables):
		return "the last build had other variables", true
	}
	return "", true
}
