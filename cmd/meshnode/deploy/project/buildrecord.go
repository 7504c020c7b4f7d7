package project

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"meshnode/node/host/stat"
	"meshnode/store/wholefile"
)

// BuildRecord is the path of a cache file about the last build that deploy ran in a folder, or "" if the user has no cache. The file holds
// what the build output cannot show: whether the build succeeded and, if so, hashes of its variables and files.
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

// End records the result of the build. inputs is Output.Inputs from before it, so that an edit during the build counts; empty if unknown.
func (r BuildRecord) End(inputs string, variables []string, succeeded bool) {
	if succeeded {
		r.writeState(hashVariables(variables) + " " + inputs)
	} else {
		r.writeState("failed")
	}
}

// Adopt records current output, so that its later checks need not rely on times.
func (r BuildRecord) Adopt(o Output) {
	if !o.Time.IsZero() && !o.isRecorded {
		r.writeState(hashVariables(o.variables) + " " + o.Inputs + " adopted")
	}
}

func (r BuildRecord) writeState(text string) { writeCacheFile(string(r), text) }

// writeCacheFile may fail, because a deploy works without its cache.
func writeCacheFile(name, text string) {
	dir := filepath.Dir(name)
	if home := filepath.Dir(filepath.Dir(dir)); name != "" && stat.MayExist(home) && os.MkdirAll(dir, 0o700) == nil {
		_ = wholefile.Write(name, []byte(text), 0o600)
	}
}

// check returns why the record shows the output to be stale, or "". isRecorded is false if the record is missing or predates the output.
func (r BuildRecord) check(o Output, variables []string) (reason string, isRecorded bool) {
	info, err := os.Stat(string(r))
	state, rest, _ := strings.Cut(ReadText("/", string(r)), " ")
	inputs, isAdopted := strings.CutSuffix(rest, " adopted")
	if isAdopted {
		variables = o.variables
	}
	switch {
	case err != nil || (o.Time.After(info.ModTime()) && state != buildUnfinished):
		return "", false
	case len(state) != 2*sha256.Size:
		return "the last build has failed", true
	case state != hashVariables(variables):
		return "the last build had other variables", true
	case inputs == "": // only the times can tell
		return o.Stale, true
	case inputs != o.Inputs:
		return cmp.Or(o.Stale, "a file has changed since the last build"), true
	case o.changed.After(info.ModTime()): // older output may have been put back
		return o.Stale, true
	}
	return "", true
}
