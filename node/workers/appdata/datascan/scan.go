package datascan

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
	"meshnode/store/spec"
)

const (
	fewPaths   = 16      // beyond this, a folder with pages is linked as a whole
	sampleSize = 1000    // kept files that show a folder to be no build output
	maxEntries = 600_000 // that one scan visits; twice the files of the largest release
	// maxGuessedEntries applies to an app that runs in place, whose folder may be a whole disk.
	maxGuessedEntries = 20_000
)

// Result is what a scan has found. All paths are relative to its folder.
type Result struct {
	Data        []string          // files and folders that together hold all that limits the app, sorted
	Local       []string          // the others to keep, such as logs, sorted
	ChangedCode []string          // the first few of the release's programs that the app has changed after its start
	Links       map[string]string // absolute symlinks, with their targets
	EmptyFolder string            // one that is meant for data, and has none yet
	IsPartial   bool

	skipped []string         // folders of packages and frameworks
	boot    map[string]int64 // see ListStarted
}

// ListKept returns all paths to keep, the data first.
func (r Result) ListKept() []string { return slices.Concat(r.Data, r.Local) }

// tally is what a folder has, with all below it.
type tally struct {
	data, fromBoot, local []string
	kept, output, links   int  // files, and links to earlier data
	hasOwnFile            bool // something to keep is directly in the folder
	hasLock               bool
	mustStay              bool // it has build output or relative links, which do not work elsewhere
}

func (t *tally) add(sub tally) {
	t.data = append(t.data, sub.data...)
	t.fromBoot = append(t.fromBoot, sub.fromBoot...)
	t.local = append(t.local, sub.local...)
	t.kept += sub.kept
	t.output += sub.output
	t.mustStay = t.mustStay || sub.mustStay
	t.hasLock = t.hasLock || sub.hasLock
}

// join names a folder in place of its files.
func (t tally) join(rel string) tally {
	joined := tally{kept: t.kept, output: t.output}
	switch {
	case len(t.data) > 0:
		joined.data = []string{rel}
	case len(t.fromBoot) > 0:
		joined.fromBoot = []string{rel}
	case len(t.local) > 0:
		joined.local = []string{rel}
	}
	return joined
}

type scanner struct {
	*Baseline
	result Result
	budget int
	only   string // if set, the scan covers just this path, and ends at its first data
}

// Scan finds what to keep in a folder. It follows no links.
func Scan(dir string, b *Baseline) Result { return (&scanner{Baseline: b}).run(dir) }

// HasData reports whether a path in a folder has data on this server's own disks. The path itself may lead through links.
func HasData(dir, rel string, b *Baseline) bool {
	return len((&scanner{Baseline: b, only: rel}).run(dir).Data) > 0
}

// ListStarted returns the times of the written files, apart from logs. Called before the first visitor, it serves Baseline.WithStarted.
func ListStarted(dir string, b *Baseline) map[string]int64 {
	s := &scanner{Baseline: b.WithStarted(nil), result: Result{boot: make(map[string]int64)}}
	return s.run(dir).boot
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
	s.result.Data = slices.Compact(slices.Sorted(slices.Values(append(t.data, t.fromBoot...))))
	s.result.Local = slices.Compact(slices.Sorted(slices.Values(t.local)))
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

		isKindKnown := z.isLog || z.isScratch || len(t.data)+len(t.fromBoot) > 0
		hasNoOutput := t.kept > sampleSize && t.output == 0 && isKindKnown
		isCertainData := z.isData && !z.isOutput && len(t.data) > 0
		isSettled := hasNoOutput || isCertainData
		if isSettled && (s.only != "" || s.canLinkWhole(rel, z, t)) {
			return t.join(rel)
		}
	}
	return s.summarize(rel, z, t)
}

func (s *scanner) scanEntry(dir *rights.Folder, rel string, z zone, t *tally) {
	name := path.Base(rel)
	st, err := dir.Stat(name)
	mtime := time.Unix(st.Mtim.Unix())
	switch kind := st.Mode & unix.S_IFMT; {
	case err != nil: // deleted meanwhile
	case s.IsScratch(rel):
	case kind == unix.S_IFREG && s.IsWritten(rel, mtime):
		s.countFile(file{dir: dir, rel: rel, mtime: mtime, zone: z}, t)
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
	dir, err := parent.OpenFolder(path.Base(rel))
	if err != nil {
		s.result.IsPartial = s.result.IsPartial || !errors.Is(err, fs.ErrNotExist)
		return
	}
	defer dir.Close()

	has := func(name string) bool { _, err := dir.Stat(name); return err == nil }
	leadsToApp := spec.Within(s.appDir, rel) && !IsInstalled(rel+"/") // its name says nothing, as in apps/cache-server
	leadsToOnly := strings.HasPrefix(s.only, rel+"/")
	switch {
	case leadsToApp:
	case s.isSkipped(rel, z, has) && !leadsToOnly:
		s.result.skipped = append(s.result.skipped, rel)
		return
	case !s.HasPrograms(rel) && IsDatabaseFolder(has) && chooseForDatabase(rel) == isData:
		z = zone{isData: true, isUpload: true} // every file counts: LevelDB's newest rows are in a .log
	default:
		z = z.enter(path.Base(rel))
	}

	budget := s.budget
	t.add(s.scanFolder(dir, rel, z))
	isEmpty := s.budget == budget
	isForLastingData := z.isData && !z.isScratch && !z.isOutput
	if isEmpty && isForLastingData && !IsNamedLocal(rel) {
		s.result.EmptyFolder = rel
	}
}

// isSkipped reports whether a folder has packages, or belongs to a framework or a tool.
func (s *scanner) isSkipped(rel string, z zone, has func(name string) bool) bool {
	name := path.Base(rel)
	switch {
	case z.isUpload: // visitors may have chosen the name
		return name == "node_modules" || name == "lost+found"
	case isOneOf(name, packageFolders+" "+frameworkFolders), isFrameworkOutput(rel):
		return true
	case s.isHome && isOneOf(name, homeToolNames), !s.isExact() && IsNamedLocal(rel):
		return true
	}
	isVendored := name == "vendor" && slices.ContainsFunc([]string{"autoload.php", "modules.txt", "bundle"}, has)
	return isVendored || has("pyvenv.cfg")
}

func (s *scanner) countFile(f file, t *tally) {
	fate := s.chooseFate(f)
	if s.result.boot != nil && fate != isLeft && fate != isLocal {
		s.result.boot[f.rel] = f.mtime.UnixMilli()
	}

	switch fate {
	case isLeft:
		t.hasLock = t.hasLock || isLock(f.name())
		return
	case isOutput:
		s.countOutput(f, t)
		return
	case isLocal:
		t.local = append(t.local, s.findUnit(f))
	case isFromBoot:
		t.fromBoot = append(t.fromBoot, f.rel)
	case isData:
		t.data = append(t.data, s.findUnit(f))
	}
	t.kept++
	t.hasOwnFile = true
}

// findUnit returns the database of a journal, or else the file.
func (s *scanner) findUnit(f file) string {
	if name := TrimJournal(f.name()); name != f.name() && s.isDatabase(f.dir, name) {
		return TrimJournal(f.rel)
	}
	return f.rel
}

func (s *scanner) countOutput(f file, t *tally) {
	if !s.isGenerated(f) {
		t.output++
	}

	_, isDeployed := s.times[f.rel]
	_, wasStarted := s.started[f.rel]
	mayBeLater := s.started == nil || !s.isFromStart(f)
	isChangedLater := mayBeLater && (isDeployed || wasStarted)
	isSource := IsCode(f.rel) && !f.zone.isOutput
	if isChangedLater && isSource && len(s.result.ChangedCode) < fewPaths {
		s.result.ChangedCode = append(s.result.ChangedCode, f.rel)
	}
}

// summarize drops what has been built with a folder's code, and names the folder in place of its files if it can be linked as a whole.
func (s *scanner) summarize(rel string, z zone, t tally) tally {
	isNewFolder := rel != "" && s.folders[rel] == nothing && !s.isHome
	isMadeByApp := (isNewFolder && !z.isData) || z.isCache()
	isMostlyCode := isMadeByApp && t.output > len(t.fromBoot)
	if t.output > 0 && (z.isOutput || isMostlyCode) {
		t.fromBoot = nil
	}
	if t.output > 0 && (z.isOutput || isMadeByApp) {
		t.mustStay = true
	}

	if s.canLinkWhole(rel, z, t) {
		return t.join(rel)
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
	case t.hasLock && len(t.data)+len(t.fromBoot) == 0: // the next release must not find it
		return false
	case z.isData || len(t.data)+len(t.fromBoot)+len(t.local)+t.links > fewPaths:
		return true
	case z.isLog:
		return !z.isCache() // that may yet get pages or programs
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
