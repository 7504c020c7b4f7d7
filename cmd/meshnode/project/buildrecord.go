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

// BuildRecord is the path of a cache file about the last build that deploy ran in a folder, or "" if the user has no cache. The file holds
// what the build output cannot show: whether the build succeeded and, if so, a hash of its environment variables.
type BuildRecord string

const buildUnfinished = "unfinished"

// FindBuildRecord returns the record of a folder.
func FindBuildRecord(cache, dir string) BuildRecord {
	if name := ChunkCache(cache, dir); name != "" {
		return BuildRecord(name + "-build")
	}
	return ""
}

func hashVariables(variables []string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(variables, "\x00"))))
}

// Begin marks the build as unfinished, in case it is interrupted.
func (r BuildRecord) Begin() { r.writeState(buildUnfinished) }

// End records the result of the build.
func (r BuildRecord) End(variables []string, succeeded bool) {
	if succeeded {
		r.writeState(hashVariables(variables))
	} else {
		r.writeState("failed")
	}
}

func (r BuildRecord) writeState(text string) {
	dir := filepath.Dir(string(r))
	if home := filepath.Dir(filepath.Dir(dir)); r != "" && stat.MayExist(home) && os.MkdirAll(dir, 0o700) == nil {
		_ = wholefile.Write(string(r), []byte(text), 0o600) // best effort: modification times are the fallback
	}
}

// Check returns why output built at builtAt is stale for these variables, or "". known is false if the record is missing or predates it.
func (r BuildRecord) Check(builtAt time.Time, variables []string) (reason string, known bool) {
	info, err := os.Stat(string(r))
	switch text := ReadText("/", string(r)); {
	case err != nil || builtAt.After(info.ModTime()) && text != buildUnfinished:
		return "", false
	case len(text) != 2*sha256.Size:
		return "the last build has failed", true
	case text != hashVariables(variables):
		return "the last build had other variables", true
	}
	return "", true
}
