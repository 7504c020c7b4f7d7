package appdata

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sys/unix"

	"meshnode/node/host/rights"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/text/foldername"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// Subfolders of the data folder. Package delivery fills the first two.
const (
	ReleasesFolder  = "releases"
	ManifestsFolder = "ledgers" // a list of the unpacked files for each release folder
	sharedFolder    = "shared"
)

const (
	// RetiredSuffix is appended to the name of a release folder that is being removed, so that no worker starts in it.
	RetiredSuffix = ".old"
	managerSuffix = "-manager"
)

// traverseOnly lets workers of other users pass through a folder without listing it.
const traverseOnly = 0o711

// diskReserve is the number of bytes kept free for logs and the configuration.
const diskReserve = 256 << 20

// Layout knows where the files of each project are, and which of them came with a release.
type Layout struct {
	opts     Options
	chunks   *bundle.ChunkStore
	log      hclog.Logger
	deployed spec.Selection // cached list of the apps that have bundles
}

// ReleaseDir returns the local folder of an app's release. Apps deployed together with the same user and shared paths use the same one.
func (l *Layout) ReleaseDir(app spec.App) string {
	name := app.Bundle.Name[:16]
	if len(app.Bundle.SharedPaths) > 0 || app.Process.User != "" || app.Process.Group != "" {
		sum := sha256.Sum256(fmt.Appendf(nil, "%q", append(slices.Clone(app.Bundle.SharedPaths), app.Process.User, app.Process.Group)))
		name += "-" + hex.EncodeToString(sum[:4])
	}
	if app.Process.ManagesCluster { // a privileged app gets its own copy, which the project's other apps cannot change
		name += managerSuffix
	}
	return filepath.Join(l.opts.Folder, ReleasesFolder, foldername.Of(app.Bundle.Project), name)
}

// SharedDir returns the folder for the project's files that outlast releases.
func (l *Layout) SharedDir(app spec.App) string {
	return filepath.Join(l.opts.Folder, sharedFolder, foldername.Of(app.Bundle.Project))
}

// Files returns the local location of an app's files, or the zero value if the app has no bundle.
func (l *Layout) Files(app spec.App) supervisor.Files {
	if app.Bundle.IsZero() {
		return supervisor.Files{}
	}
	return supervisor.Files{Folder: l.ReleaseDir(app), Bundle: app.Bundle.Name, Shared: slices.Clone(app.Bundle.SharedPaths),
		AppDir: strings.TrimPrefix(strings.TrimPrefix(app.Dir, spec.InRelease), "/")}
}

// ParallelPath maps .../PROJECT/NAME to subdir/PROJECT/NAME in the data folder.
func (l *Layout) ParallelPath(path, subdir string) string {
	return filepath.Join(l.opts.Folder, subdir, filepath.Base(filepath.Dir(path)), filepath.Base(path))
}

// ListDeployed returns the apps that have, or had, a deployed release.
func (l *Layout) ListDeployed(c *spec.Cluster) iter.Seq2[string, spec.App] {
	return api.Only(l.deployed.Filter(c, hasBundles)...).Select(c)
}

func hasBundles(c *spec.Cluster, app spec.App) bool {
	return !app.Bundle.IsZero() ||
		slices.ContainsFunc(c.History[app.Name], func(past spec.Past) bool { return !past.App.Bundle.IsZero() })
}

// SharedFolders returns the names of the non-empty shared folders on this server, one per project.
func (l *Layout) SharedFolders() (names []string) {
	all, _ := filepath.Glob(filepath.Join(l.opts.Folder, sharedFolder, "*"))
	for _, path := range all {
		if hasEntries(path) {
			names = append(names, filepath.Base(path))
		}
	}
	return names
}

func hasEntries(path string) bool {
	folder, err := rights.OpenFolder(path, 0)
	if err != nil {
		return false
	}
	defer folder.Close()
	names, _ := folder.Names() // a worker could not read it either
	return len(names) > 0
}

// CheckDiskSpace fails if that many bytes would leave less than a reserve on the disk of dir.
func CheckDiskSpace(dir string, bytes int64) error {
	var s unix.Statfs_t
	for unix.Statfs(dir, &s) != nil {
		if dir = filepath.Dir(dir); dir == "/" {
			return nil // unknown; a write will report any error
		}
	}
	if free := int64(s.Bavail) * s.Bsize; free < bytes+diskReserve {
		return fmt.Errorf("%d MB of files do not fit on the disk of %s, which has %d MB free and keeps %d for logs: free some space there",
			bytes>>20, dir, free>>20, diskReserve>>20)
	}
	return nil
}

func pathExists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// isStaticProject reports whether a project has apps, and none of their releases has run a program that could write data.
func (l *Layout) isStaticProject(folder string) (hasApps bool) {
	c := l.opts.Config()
	for name, app := range l.ListDeployed(c) {
		if foldername.Of(app.Bundle.Project) != folder {
			continue
		}
		if !app.IsFileServer() || slices.ContainsFunc(c.History[name], func(past spec.Past) bool { return !past.App.IsFileServer() }) {
			return false
		}
		hasApps = true
	}
	return hasApps
}
