package appdata

import (
	"path"
	"strings"
	"time"
)

// content is what a release has in a folder and below it. A higher value includes the lower ones.
type content int

const (
	nothing content = iota
	plainFiles
	pages
	programs
)

// Baseline is what a folder held before the app ran.
type Baseline struct {
	times   map[string]int64 // of each file, in Unix milliseconds
	folders map[string]content
	appDir  string
	since   time.Time // in place of times
	isHome  bool      // nothing is linked there, so data may lie among any amount of code
}

// NewBaseline describes a release by the modification times of its files. The app runs in its folder appDir.
func NewBaseline(times map[string]int64, appDir string) *Baseline {
	b := &Baseline{times: make(map[string]int64), folders: make(map[string]content), appDir: appDir}
	b.markFolders(path.Clean(appDir), programs)
	for rel, mtime := range times {
		if isInstalled(rel) {
			continue
		}
		rel = strings.Clone(rel) // the caller's paths may share one large allocation
		b.times[rel] = mtime
		b.markFolders(path.Dir(rel), classifyDeployed(rel))
	}
	return b
}

// NewHomeBaseline describes the home folder of a new user. Each program has its own entry in the standard folders.
func NewHomeBaseline() *Baseline {
	return &Baseline{isHome: true, folders: map[string]content{".config": programs, ".local": programs, ".local/share": programs}}
}

// NewBaselineAt describes a folder whose files are unknown, as it was at some time.
func NewBaselineAt(since time.Time) *Baseline { return &Baseline{since: since} }

func (b *Baseline) markFolders(dir string, c content) {
	for ; dir != "." && dir != "/" && b.folders[dir] < c; dir = path.Dir(dir) {
		b.folders[dir] = c
	}
}

func classifyDeployed(rel string) content {
	isPublic := isBelowOneOf(rel, publicFolders)
	switch ext := path.Ext(rel); {
	case isOneOf(ext, ".html .htm .css"), isPublic && IsCode(rel) && ext != ".php":
		return pages
	case IsCode(rel), isOneOf(ext, ".sh .prisma .jar"), path.Base(rel) == "package.json":
		return programs
	}
	return plainFiles
}

// HasPrograms reports whether the release has programs in a folder. They would not find their packages behind a link.
func (b *Baseline) HasPrograms(dir string) bool { return b.folders[dir] == programs }

// IsWritten reports whether a file was created or changed since.
func (b *Baseline) IsWritten(rel string, mtime time.Time) bool {
	if !b.isExact() {
		return mtime.After(b.since)
	}
	deployed, known := b.times[rel]
	return (!known || deployed != mtime.UnixMilli()) && !isSecretFile(mtime)
}

func (b *Baseline) isExact() bool { return b.since.IsZero() }
