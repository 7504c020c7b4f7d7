package appdata

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
	"meshnode/node/portable/bundle/backup"
	"meshnode/store/spec"
)

const (
	fewPaths   = 16      // beyond this, a folder with pages is linked as a whole
	sampleSize = 1000    // data files that show a folder to be no build output
	maxEntries = 600_000 // that one scan visits; twice the files of the largest release
	// maxGuessedEntries applies to an app that runs in place, whose folder may be a whole disk.
	maxGuessedEntries = 20_000
)

// Result is what a scan has found. All paths are relative to its folder.
type Result struct {
	Paths       []string          // files and folders that together hold all the data, sorted
	ChangedCode []string          // the first few written programs and pages that may be more than build output
	Links       map[string]string // absolute symlinks, with their targets
	EmptyFolder string            // one that is meant for data, and has none yet
	IsPartial   bool
}

// zone is what the names of a file's folders say about it.
type zone struct{ isOutput, isTemp, isData, isUpload bool }

func (z zone) enter(name string) zone {
	switch {
	case isUploadFolder(name):
		return zone{isOutput: z.isOutput, isData: true, isUpload: true}
	case isOneOf(name, dataFolders):
		z.isData, z.isTemp = true, false
	case isOneOf(name, tempFolders):
		z.isTemp = true
	case isOneOf(name, outputFolders) && !z.isData:
		z.isOutput = true
	}
	return z
}

// tally is what a folder has, with all below it.
type tally struct {
	certain, likely   []string // data; the likely paths do not count in build output
	changedCode       []string
	data, code, links int  // written files, and links to earlier data
	hasOwnFile        bool // some data is directly in the folder
	mustStay          bool // it has build output or relative links, which do not work elsewhere
}

type scanner struct {
	*Baseline
	result Result
	budget int
	only   string // if set, the scan covers just this path, and ends at its first data
}

// Scan finds the data in a folder. It follows no links.
func Scan(dir string, b *Baseline) Result { return (&scanner{Baseline: b}).run(dir) }

// HasData reports whether a path in a folder has data on this server's own disks. The path itself may lead through links.
func HasData(dir, rel string, b *Baseline) bool {
	return len((&scanner{Baseline: b, only: rel}).run(dir).Paths) > 0
}

func (s *scanner) run(dir string) Result {
	s.budget, s.result.Links = maxEntries, make(map[string]string)
	if !s.isExact() {
		s.budget = maxGuessedEntries
	}
	root, err := rights.OpenFolder(dir, 0)
	if err != nil {
		return Result{IsPartial: !errors.Is(err, fs.ErrNotExist)}
	}
	defer root.Close()
	t := s.scanFolder(root, "", zone{})
	s.result.Paths = slices.Compact(slices.Sorted(slices.Values(append(t.certain, t.likely...))))
	s.result.ChangedCode = t.changedCode[:min(len(t.changedCode), fewPaths)]
	return s.result
}

func (s *scanner) scanFolder(dir *rights.Folder, rel string, z zone) (t tally) {
	if (s.only != "" || !s.isExact()) && IsOnNetworkDisk(dir.Path()) {
		return t
	}
	names := dir.Entries()
	rest, leadsToOnly := strings.CutPrefix("/"+s.only, strings.TrimSuffix("/"+rel, "/")+"/")
	if leadsToOnly && s.only != "" {
		name, _, _ := strings.Cut(rest, "/")
		names = func(yield func(string, error) bool) { _ = yield(name, nil) && yield(name+"-wal", nil) }
	}
	for name, err := range names {
		s.budget--
		if err != nil || s.budget < 0 || len(rel)+len(name) >= unix.PathMax {
			s.result.IsPartial = true
			break
		}
		s.scanEntry(dir, path.Join(rel, name), z, &t)
		hasOnlyData := t.data > sampleSize && t.code == 0
		isCertainData := z.isData && !z.isOutput && len(t.certain) > 0
		isSettled := hasOnlyData || isCertainData
		if isSettled && (s.only != "" || s.canLinkWhole(rel, z, t)) {
			return tally{certain: []string{rel}, data: t.data}
		}
	}
	return s.summarize(rel, z, t)
}

func (s *scanner) scanEntry(dir *rights.Folder, rel string, z zone, t *tally) {
	name := path.Base(rel)
	st, err := dir.Stat(name)
	switch kind := st.Mode & unix.S_IFMT; {
	case err != nil: // deleted meanwhile
	case kind == unix.S_IFREG && s.IsWritten(rel, time.Unix(st.Mtim.Unix())):
		s.countFile(dir, rel, z, t)
	case kind == unix.S_IFDIR, kind == unix.S_IFLNK && strings.HasPrefix(s.only+"/", rel+"/"):
		s.scanSubfolder(dir, rel, z, t)
	case kind == unix.S_IFLNK && path.IsAbs(dir.LinkTarget(name)):
		s.result.Links[rel] = dir.LinkTarget(name)
		t.links++
	case kind == unix.S_IFLNK:
		t.mustStay = t.mustStay || strings.HasPrefix(dir.LinkTarget(name), "../")
	}
}

func (s *scanner) scanSubfolder(parent *rights.Folder, rel string, z zone, t *tally) {
	isChosenByVisitor := z.isUpload && !isCache(path.Base(rel)) && path.Base(rel) != "node_modules"
	leadsToApp := spec.Within(s.appDir, rel) // its name says nothing, as in apps/cache-server
	mayHoldApp := leadsToApp && !isInstalled(rel+"/")
	if isDisposableFolder(rel) && !isChosenByVisitor && !mayHoldApp {
		return
	}
	dir, err := parent.OpenFolder(path.Base(rel))
	if err != nil {
		s.result.IsPartial = s.result.IsPartial || !errors.Is(err, fs.ErrNotExist)
		return
	}
	defer dir.Close()
	if !leadsToApp {
		z = z.enter(path.Base(rel))
	}
	if !s.HasPrograms(rel) && IsDatabaseFolder(func(name string) bool { _, err := dir.Stat(name); return err == nil }) {
		z = zone{isData: true, isUpload: true} // every file counts: LevelDB's newest rows are in a .log
	}
	budget := s.budget
	sub := s.scanFolder(dir, rel, z)
	isEmpty := s.budget == budget
	isForLastingData := z.isData && !z.isTemp && !z.isOutput
	if isEmpty && isForLastingData {
		s.result.EmptyFolder = rel
	}
	t.certain = append(t.certain, sub.certain...)
	t.likely = append(t.likely, sub.likely...)
	t.changedCode = append(t.changedCode, sub.changedCode...)
	t.data += sub.data
	t.code += sub.code
	t.mustStay = t.mustStay || sub.mustStay
}

func (s *scanner) countFile(dir *rights.Folder, rel string, z zone, t *tally) {
	name := path.Base(rel)
	parent := path.Dir(rel)
	isProgram := isOneOf(path.Ext(name), codeExtensions)
	switch {
	case (isProgram || s.isGenerated(rel, z)) && !s.holdsUploads(parent, z):
		if isProgram {
			t.code++
		}
		if !z.isOutput && s.mayBeContent(rel) && len(t.changedCode) < fewPaths {
			t.changedCode = append(t.changedCode, rel)
		}
		return
	case isDisposableFile(rel) && (!z.isUpload || name[0] == '.'), dir.LinkTarget(TrimJournal(name)) != "":
		return
	case s.isDatabase(dir, TrimJournal(name)):
		t.certain = append(t.certain, TrimJournal(rel))
	case z.isTemp && !isOneOf(path.Ext(name), ".json .db"), !s.isExact() && !z.isUpload:
		return
	case z.isData:
		t.certain = append(t.certain, rel)
	default:
		t.likely = append(t.likely, rel)
	}
	t.data++
	t.hasOwnFile = true
}

// isGenerated reports whether a file has the name of a build's output, and is where a build would put it.
func (s *scanner) isGenerated(rel string, z zone) bool {
	if !isOneOf(path.Base(rel), generatedFiles) {
		return false
	}
	parent := path.Dir(rel)
	if parent == "." || s.folders[parent] >= pages {
		return true
	}
	return z.isOutput || isBelowOneOf(rel, publicFolders)
}

// holdsUploads reports whether even the files that look like code count as uploads in a folder.
func (s *scanner) holdsUploads(folder string, z zone) bool {
	if !z.isUpload || z.isOutput {
		return false
	}
	return s.isExact() && !s.HasPrograms(folder)
}

// mayBeContent reports whether a file is code that the app may have written as its content.
func (s *scanner) mayBeContent(rel string) bool {
	_, isDeployed := s.times[rel]
	parent := path.Dir(rel)
	isInNewFolder := parent != "." && s.folders[parent] == nothing
	isNewContent := isInNewFolder && rel[0] != '.' && !isBelowOneOf(rel, publicFolders)
	return (isDeployed || isNewContent) && IsCode(rel)
}

// isDatabase reports whether a file is a SQLite database. A new one is empty until its first commit, so in a release its name suffices.
func (s *scanner) isDatabase(dir *rights.Folder, name string) bool {
	file, err := dir.Open(name)
	if err != nil {
		return false
	}
	defer file.Close()
	nameSuffices := s.isExact() && isOneOf(path.Ext(name), ".db .sqlite .sqlite3")
	return nameSuffices || backup.IsSQLite(file)
}

// summarize drops a folder's build output, and names the folder in place of its data if it can be linked as a whole.
func (s *scanner) summarize(rel string, z zone, t tally) tally {
	isNewFolder := rel != "" && s.folders[rel] == nothing && !s.isHome
	isMostlyCode := isNewFolder && !z.isData && t.code > t.data
	if t.code > 0 && (z.isOutput || isMostlyCode) {
		t.likely = nil
		t.mustStay = true
	}
	switch {
	case !s.canLinkWhole(rel, z, t):
	case len(t.certain) > 0:
		t.certain, t.likely = []string{rel}, nil
	case len(t.likely) > 0:
		t.likely = []string{rel}
	}
	return t
}

func (s *scanner) canLinkWhole(rel string, z zone, t tally) bool {
	switch {
	case !s.isExact():
		return z.isUpload
	case rel == "" || t.mustStay:
		return false
	case path.Base(rel) == ".next" || s.HasPrograms(rel):
		return false
	case z.isData || len(t.certain)+len(t.likely)+t.links > fewPaths:
		return true
	}
	isGeneral := isOneOf(path.Base(rel), publicFolders+" "+outputFolders+" "+tempFolders)
	return s.folders[rel] < pages && (t.hasOwnFile || !isGeneral)
}

// IsOnNetworkDisk reports whether a path is on a file system that all servers probably share.
func IsOnNetworkDisk(name string) bool {
	var s unix.Statfs_t
	shared := []uint32{unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CEPH_SUPER_MAGIC, unix.FUSE_SUPER_MAGIC}
	return unix.Statfs(name, &s) == nil && slices.Contains(shared, uint32(s.Type))
}
