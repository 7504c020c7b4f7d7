package datascan

import (
	"path"
	"regexp"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/backup"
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
	hasLocal bool
}

// Classify returns the kind of the data at a path in a folder, or "" if that has only local files.
func Classify(dir, rel string, baseline *Baseline) api.FileKind {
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
	if len(c.found) == 0 && c.hasLocal {
		return ""
	}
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
	case err != nil, c.baseline.IsScratch(rel): // the first was deleted meanwhile
	case kind == unix.S_IFREG && c.baseline.IsWritten(rel, time.Unix(st.Mtim.Unix())):
		c.addFile(parent, rel)
	case kind == unix.S_IFREG:
	case IsNamedLocal(rel) && !isBelowOneOf(rel, dataFolders), isCache(name):
		c.hasLocal = true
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
	case isLocalFile(name):
		c.hasLocal = true
	default:
		c.found[api.FileOther] = true
	}
}

// MayBeSQLite also accepts a new database, which is empty until its first commit.
func MayBeSQLite(name string) bool {
	st, err := rights.Lstat(name)
	isNewDatabase := err == nil && st.Size == 0 && isOneOf(path.Ext(name), databaseExtensions)
	return isNewDatabase || IsSQLite(name)
}

// IsSQLite reports whether a file begins like a SQLite database.
func IsSQLite(path string) bool {
	file, err := rights.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	return backup.IsSQLite(file)
}
