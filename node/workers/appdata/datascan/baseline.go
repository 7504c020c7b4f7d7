package datascan

import (
	"path"
	"slices"
	"strings"
	"time"

	"meshnode/store/spec"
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
	styles  map[string]bool // the names of the styles that are compiled, without extensions
	appDir  string
	since   time.Time // in place of times
	isHome  bool      // nothing is linked there, so data may lie among any amount of code

	started map[string]int64 // what the app's start has written; nil if that is not known
	scratch []string
}

// NewBaseline describes a release by the modification times of its files. The app runs in its folder appDir.
func NewBaseline(times map[string]int64, appDir string) *Baseline {
	b := &Baseline{times: make(map[string]int64), folders: make(map[string]content), styles: make(map[string]bool), appDir: appDir}
	b.markFolders(path.Clean(appDir), programs)
	for rel, mtime := range times {
		if IsInstalled(rel) && !isNamedLikeDatabase(rel) {
			continue
		}
		rel = strings.Clone(rel) // the caller's paths may share one large allocation
		b.times[rel] = mtime
		if isOneOf(path.Ext(rel), styleSources) {
			b.styles[strings.TrimSuffix(path.Base(rel), path.Ext(rel))] = true
		}
		b.markFolders(path.Dir(rel), classifyDeployed(rel))
	}
	return b
}

// NewKeptBaseline describes a shared folder by the files that came from releases. No start has written what is kept there.
func NewKeptBaseline(seeded map[string]int64) *Baseline {
	return NewBaseline(seeded, "").WithStarted(map[string]int64{})
}

// WithStarted returns the baseline with the times of the files that the app writes before it takes visitors.
func (b *Baseline) WithStarted(times map[string]int64) *Baseline {
	with := *b
	with.started = times
	return &with
}

// WithScratch returns the baseline with the paths that the app file wants left behind. They may have the patterns of path.Match.
func (b *Baseline) WithScratch(patterns []string) *Baseline {
	with := *b
	with.scratch = patterns
	return &with
}

// IsScratch reports whether the app file wants a path left behind.
func (b *Baseline) IsScratch(rel string) bool {
	return slices.ContainsFunc(b.scratch, func(pattern string) bool {
		matches, _ := path.Match(pattern, rel) // an invalid pattern is still a name
		return matches || spec.Within(rel, pattern)
	})
}

// isFromStart takes any file for one of the start, if that is not known: a program behind a link would stop the next release.
func (b *Baseline) isFromStart(f file) bool {
	mtime, wasStarted := b.started[f.rel]
	return b.started == nil || (wasStarted && mtime == f.mtime.UnixMilli())
}

// HasProgram reports whether the release has a program at a path.
func (b *Baseline) HasProgram(rel string) bool {
	_, isDeployed := b.times[rel]
	return isDeployed && IsProgram(rel)
}

// hasSource reports whether the release has a file from which this one is compiled, like style.less for style.css.
func (b *Baseline) hasSource(rel string) bool {
	stem := strings.TrimSuffix(rel, ".map")
	stem = strings.TrimSuffix(stem, path.Ext(stem))
	if strings.Contains(path.Base(rel), ".css") && isBelowOneOf(rel, publicFolders) && b.styles[path.Base(stem)] {
		return true
	}

	for ext := range strings.FieldsSeq(sourceExtensions) {
		if _, isDeployed := b.times[stem+ext]; isDeployed && stem+ext != rel {
			return true
		}
	}
	return false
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
	return (!known || deployed != mtime.UnixMilli()) && !IsSecretFile(mtime)
}

// SecretFileSeconds is the modification time of each secret file. It tells them from the app's data, until the app changes one.
const SecretFileSeconds = 946684801

// IsSecretFile reports whether a file of this time is a stored setting.
func IsSecretFile(mtime time.Time) bool { return mtime.Equal(time.Unix(SecretFileSeconds, 0)) }

func (b *Baseline) isExact() bool { return b.since.IsZero() }
