package appdata

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
	"meshnode/node/portable/api"
	"meshnode/node/portable/text/foldername"
	"meshnode/store/spec"
)

// maxClassified limits the entries that are read to classify one path. A larger one counts as the least shareable kind.
const maxClassified = 2000

const mediaExtensions = ".jpg .jpeg .png .gif .webp .avif .heic .svg .ico .pdf .mp3 .mp4 .m4a .mov .ogg .wav .webm"

var keyRE = regexp.MustCompile(`(?i)(^|[-_.])(secret|key|pem|crt)s?($|[-_.](txt|key)$)`)

// classifier finds the least shareable kind among the written files at a path.
type classifier struct {
	baseline *Baseline
	budget   int
	found    map[api.FileKind]bool
}

// classifyData returns the kind of the data at a path in a folder.
func classifyData(dir, rel string, baseline *Baseline) api.FileKind {
	if HoldsUploads(rel) {
		return api.FileUploads
	}
	parent, err := rights.OpenFolder(path.Dir(path.Join(dir, rel)), 0)
	if err != nil || baseline == nil {
		return api.FileOther
	}
	defer parent.Close()
	c := classifier{baseline: baseline, budget: maxClassified, found: make(map[api.FileKind]bool)}
	c.addEntry(parent, rel)
	for _, kind := range []api.FileKind{api.FileOther, api.FileSQLite, api.FileUploads, api.FileKey} {
		if c.found[kind] {
			return kind
		}
	}
	return api.FileOther
}

func (c *classifier) addEntry(parent *rights.Folder, rel string) {
	name := path.Base(rel)
	st, err := parent.Stat(name)
	c.budget--
	switch kind := st.Mode & unix.S_IFMT; {
	case err != nil: // deleted meanwhile
	case kind == unix.S_IFREG && c.baseline.IsWritten(rel, modTime(st)):
		c.addFile(parent, rel)
	case kind == unix.S_IFREG, isDisposableFolder(rel):
	case kind == unix.S_IFDIR && (isUploadFolder(name) || name == "sessions"): // one file for each
		c.found[api.FileUploads] = true
	case kind == unix.S_IFDIR:
		c.addFolder(parent, rel)
	default:
		c.found[api.FileOther] = true
	}
}

func (c *classifier) addFolder(parent *rights.Folder, rel string) {
	dir, err := parent.OpenFolder(path.Base(rel))
	if err != nil {
		c.found[api.FileOther] = true
		return
	}
	defer dir.Close()
	for name, err := range dir.Entries() {
		if err != nil || c.budget <= 0 {
			c.found[api.FileOther] = true
			return
		}
		c.addEntry(dir, path.Join(rel, name))
	}
}

func (c *classifier) addFile(dir *rights.Folder, rel string) {
	name := TrimJournal(path.Base(rel))
	switch {
	case name != path.Base(rel), MayBeSQLite(path.Join(dir.Path(), name)):
		c.found[api.FileSQLite] = true
	case isOneOf(path.Ext(name), mediaExtensions):
		c.found[api.FileUploads] = true
	case keyRE.MatchString(name):
		c.found[api.FileKey] = true
	case !isDisposableFile(rel) || path.Ext(name) == ".lock" || path.Ext(name) == ".pid":
		c.found[api.FileOther] = true
	}
}

// ClassifyData returns the kind of each of these paths of a spec.DataMap, in an app's project.
func (d *Store) ClassifyData(app spec.App, paths []string) map[string]api.FileKind {
	project := foldername.Of(app.Bundle.Project)
	kinds := make(map[string]api.FileKind)
	if len(paths) == 0 {
		return kinds
	}
	state := d.readShared(project)
	for _, name := range paths {
		rel, isInHome := strings.CutPrefix(name, spec.FoundInHome+"/")
		if isInHome {
			kinds[name] = classifyData(d.userHome(project), rel, NewHomeBaseline())
			continue
		}
		kinds[name] = d.classifyKept(d.SharedDir(app), strings.TrimPrefix(name, spec.FoundInRelease+"/"), state)
	}
	return kinds
}

// classifyKept looks in the release folders first, where data is until it has moved to the shared folder dir.
func (d *Store) classifyKept(dir, name string, state sharedState) api.FileKind {
	for _, f := range state.writable {
		rel, _ := findUnshared(f.Folder, name)
		baseline := d.scans.loadBaseline(f)
		if rel != "" && baseline != nil && HasData(f.Folder, rel, baseline) {
			return classifyData(f.Folder, rel, baseline)
		}
	}
	return classifyData(dir, name, NewBaseline(state.seeded, ""))
}

var dataVariableRE = regexp.MustCompile(`(^|_)(UPLOADS?|MEDIA|STORAGE|DATA|FILES|DB|DATABASE|SQLITE)` +
	`(_(DIR|PATH|FOLDER|FILE|ROOT|URL|LOCATION))?$`)

// FindNamedData returns a file, or a folder with files, on this server's own disks that a variable of an app names for its data, or "".
func FindNamedData(app spec.App) string {
	for _, name := range slices.Sorted(maps.Keys(app.Env)) {
		value := strings.TrimPrefix(app.Env[name], "file:")
		if !dataVariableRE.MatchString(name) || !path.IsAbs(value) {
			continue
		}
		st, err := rights.Lstat(value)
		if err != nil {
			continue
		}
		holdsData := st.Mode&unix.S_IFMT == unix.S_IFREG || hasEntries(value)
		if holdsData && !IsOnNetworkDisk(value) {
			return value
		}
	}
	return ""
}

// MayBeSQLite also accepts a new database, which is empty until its first commit.
func MayBeSQLite(name string) bool {
	st, err := rights.Lstat(name)
	isNewDatabase := err == nil && st.Size == 0 && isOneOf(path.Ext(name), ".db .sqlite .sqlite3")
	return isNewDatabase || IsSQLite(name)
}
