package datascan

import (
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"time"

	"meshnode/node/host/rights"
	"meshnode/store/spec"
)

// ScanDeeply is Scan with the databases among packages and a framework's output. Those folders are large, so it is for a hand-over.
func ScanDeeply(dir string, b *Baseline) Result {
	found := Scan(dir, b)
	budget := maxEntries
	for _, folder := range found.skipped {
		_ = filepath.WalkDir(filepath.Join(dir, folder), func(full string, entry fs.DirEntry, err error) error {
			budget--
			if budget < 0 {
				found.IsPartial = true
				return fs.SkipAll
			}

			rel, _ := filepath.Rel(dir, full) // it lies inside
			if err == nil && entry.Type().IsRegular() && b.isWrittenDatabase(dir, rel) {
				found.add(TrimJournal(rel))
			}
			return nil
		})
	}
	return found
}

// isWrittenDatabase opens only the packages' files that are named like one.
func (b *Baseline) isWrittenDatabase(root, rel string) bool {
	if b.IsScratch(rel) || (IsInstalled(rel) && !isNamedLikeDatabase(rel)) {
		return false
	}
	dir, err := rights.OpenFolder(filepath.Join(root, path.Dir(rel)), 0)
	if err != nil {
		return false
	}
	defer dir.Close()

	name := path.Base(rel)
	st, err := dir.Stat(name)
	isWritten := err == nil && b.IsWritten(rel, time.Unix(st.Mtim.Unix()))
	return isWritten && dir.LinkTarget(TrimJournal(name)) == "" && b.isDatabase(dir, TrimJournal(name))
}

func isNamedLikeDatabase(rel string) bool {
	return isOneOf(path.Ext(TrimJournal(rel)), databaseExtensions)
}

func (r *Result) add(database string) {
	isCovered := slices.ContainsFunc(r.ListKept(), func(kept string) bool { return spec.Within(database, kept) })
	switch {
	case isCovered:
	case chooseForDatabase(database) == isData:
		r.Data = append(r.Data, database)
	default:
		r.Local = append(r.Local, database)
	}
}
