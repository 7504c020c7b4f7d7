package datascan

import (
	"path"
	"strings"
	"time"
	"unicode"

	"meshnode/node/host/rights"
	"meshnode/node/portable/bundle/backup"
)

// fate is what becomes of a written file.
type fate int

const (
	isLeft     fate = iota // a lock, or the like
	isOutput               // code that the next release makes again
	isLocal                // kept, and limits no app
	isFromBoot             // data, unless it lies among output
	isData
)

// zone is what the names of a file's folders say about it.
type zone struct{ isOutput, isScratch, isLog, isData, isUpload bool }

func (z zone) isCache() bool { return z.isScratch && z.isLog }

func (z zone) enter(name string) zone {
	switch {
	case isUploadFolder(name):
		return zone{isOutput: z.isOutput, isData: true, isUpload: true}
	case isCache(name):
		return zone{isOutput: z.isOutput, isScratch: true, isLog: true}
	case z.isUpload: // visitors may have chosen the name
	case isOneOf(name, dataFolders):
		z.isData, z.isScratch = true, false
	case isOneOf(name, tempFolders):
		z.isScratch = true
	case isOneOf(name, logFolders) && !z.isData:
		z.isLog = true
	case isOneOf(name, outputFolders) && !z.isData:
		z.isOutput = true
	}
	return z
}

// file is one that the app has created or changed.
type file struct {
	dir   *rights.Folder
	rel   string
	mtime time.Time
	zone  zone
}

func (f file) name() string { return path.Base(f.rel) }

// chooseFate has the rules.
func (b *Baseline) chooseFate(f file) fate {
	name, z := f.name(), f.zone
	isChosenByVisitor := b.holdsUploads(f) && name[0] != '.'
	switch {
	case f.dir.LinkTarget(TrimJournal(name)) != "": // a journal of a database that has moved
		return isLeft
	case b.isDatabase(f.dir, TrimJournal(name)):
		return chooseForDatabase(f.rel)
	case isChosenByVisitor:
		return isData
	case isLock(name), isFrameworkOutput(f.rel), isHalfSaved(f), b.isHome && isOneOf(name, homeToolNames):
		return isLeft
	case b.isCode(f) && b.isRegenerated(f):
		return isOutput
	case !b.isExact() && !z.isUpload:
		return isLeft
	case isLocalFile(name), z.isLog, z.isScratch && path.Ext(name) != ".json", b.isGenerated(f):
		return isLocal
	case z.isData || !b.isFromStart(f):
		return isData
	}
	return isFromBoot
}

func chooseForDatabase(rel string) fate {
	for name := range strings.SplitSeq(rel, "/") {
		if isCache(name) || isOneOf(name, frameworkFolders) {
			return isLocal
		}
	}
	return isData
}

// maxSaveTime tells write-file-atomic's db.json.123456789 from an app's own db.json.20270109.
const maxSaveTime = 2 * time.Second

// isHalfSaved reports whether a file is about to replace the one beside it. A link in its place would be renamed too.
func isHalfSaved(f file) bool {
	base := halfSavedRE.ReplaceAllString(f.name(), "$2")
	isDated := strings.HasSuffix(base, ".json") && unicode.IsDigit(rune(f.rel[len(f.rel)-1])) && time.Since(f.mtime) > maxSaveTime
	if base == f.name() || isDated {
		return false
	}
	for _, name := range []string{base, strings.TrimPrefix(base, "."), base + ".json"} {
		if _, err := f.dir.Stat(name); err == nil && name != "" && name != "." {
			return true
		}
	}
	return false
}

// holdsUploads reports whether even the files that look like code count as uploads where a file is.
func (b *Baseline) holdsUploads(f file) bool {
	isForUploads := f.zone.isUpload && !f.zone.isOutput
	return isForUploads && b.isExact() && !b.HasPrograms(path.Dir(f.rel))
}

func (b *Baseline) isProgram(f file) bool {
	parent := path.Dir(f.rel)
	isAmongPrograms := parent == "." || b.HasPrograms(parent) || f.zone.isOutput
	isManifest := isAmongPrograms && isOneOf(f.name(), manifestFiles)
	return isManifest || isOneOf(path.Ext(f.rel), programExtensions)
}

func (b *Baseline) isCode(f file) bool {
	_, isDeployed := b.times[f.rel]
	mayBeRendered := f.zone.isCache() || (isDeployed && b.started != nil)
	isAsset := isOneOf(path.Ext(f.rel), assetExtensions) || b.isGenerated(f)
	return b.isProgram(f) ||
		isAsset ||
		(mayBeRendered && IsCode(f.rel))
}

// isGenerated reports whether a file has the name of a build's output, and is where a build would put it.
func (b *Baseline) isGenerated(f file) bool {
	parent := path.Dir(f.rel)
	isInPlace := parent == "." ||
		b.folders[parent] >= pages ||
		f.zone.isOutput ||
		isBelowOneOf(f.rel, publicFolders)
	return isInPlace && isOneOf(f.name(), generatedFiles)
}

// isRegenerated reports whether the next release makes some code again, or brings its own. Behind a link, a program would also miss its
// packages, because Node.js resolves the link first.
func (b *Baseline) isRegenerated(f file) bool {
	_, wasStarted := b.started[f.rel]
	switch {
	case b.HasProgram(f.rel), b.hasSource(f.rel), b.isFromStart(f), f.zone.isCache():
		return true
	case b.isProgram(f):
		return wasStarted || f.zone.isOutput || f.zone.isScratch
	}
	return false
}

// isDatabase reports whether a file is a SQLite database. A new one is empty until its first commit, so in a release its name suffices.
func (b *Baseline) isDatabase(dir *rights.Folder, name string) bool {
	file, err := dir.Open(name)
	if err != nil {
		return false
	}
	defer file.Close()

	nameSuffices := b.isExact() && isOneOf(path.Ext(name), databaseExtensions)
	return nameSuffices || backup.IsSQLite(file)
}
