package previews

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/cluster/join"
	"meshnode/node/cluster/sealed"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
	"meshnode/store/tick"
	"meshnode/store/wholefile"
)

// notesFolder has a file for each preview that this server has heard of, with the names of its apps. Their logs outlast them.
const notesFolder = "previews"

// SweeperOptions configures NewSweeper.
type SweeperOptions struct {
	Folder  string // the data folder
	Cluster sealed.Config
	Keys    *join.Keyring
	// Watch signals each change of the configuration.
	Watch func(context.Context) <-chan *spec.Cluster
	// HasWorkers reports whether an app has any on this server.
	HasWorkers func(app string) bool
	// RemoveLogs removes those of the apps.
	RemoveLogs func(apps []string) error
	// RemoveUser ends the processes of a folder's user, and removes the user with its own files.
	RemoveUser func(folder string) error
	// RemoveBuilds removes the build caches that no preview needs.
	RemoveBuilds func(previews []spec.Preview) error
	// MeasureDisk returns the free bytes of the data folder's disk, and whether those are few.
	MeasureDisk func() (free uint64, isLow bool)
	// ListUserFolders returns the home and the temporary files of a folder's user.
	ListUserFolders func(folder string) []string
	Record          func(api.Event)
	Logger          hclog.Logger
}

// Sweeper removes the users and files of ended previews from this server. It needs no order, so it also works after a downtime.
type Sweeper struct {
	records
	opts SweeperOptions
}

// NewSweeper returns an idle Sweeper.
func NewSweeper(opts SweeperOptions) *Sweeper {
	return &Sweeper{records: records{config: opts.Cluster, keys: opts.Keys}, opts: opts}
}

// Run sweeps until ctx ends.
func (s *Sweeper) Run(ctx context.Context) {
	changes := s.opts.Watch(ctx)
	var selection spec.Selection
	isPreview := func(_ *spec.Cluster, app spec.App) bool { return app.IsPreview() }
	done := make(chan struct{})
	go func() {
		defer close(done)
		for state := range changes {
			s.report(ctx, s.noteApps(state, selection.Filter(state, isPreview)))
		}
	}()
	for tick.Sleep(ctx, tick.Until(checkInterval)) {
		s.report(ctx, errors.Join(s.sweep(ctx), s.sweepBuilds(), s.guardDisk(ctx)))
	}
	<-done
}

func (s *Sweeper) report(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		s.opts.Logger.Warn("cannot remove what a preview has left yet", "err", err)
	}
}

func (s *Sweeper) notePath(id string) string { return filepath.Join(s.opts.Folder, notesFolder, id) }

func (s *Sweeper) readNote(id string) []string {
	text, _ := os.ReadFile(s.notePath(id)) // without it, the logs expire as those of any deleted app
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
}

func (s *Sweeper) noteApps(state *spec.Cluster, apps []string) error {
	for _, app := range apps {
		id := state.Apps.Get(app).PreviewID
		known := s.readNote(id)
		if !spec.IsPreviewID(id) || slices.Contains(known, app) {
			continue
		}
		err := os.MkdirAll(filepath.Dir(s.notePath(id)), 0o700)
		if err != nil {
			return err
		}
		err = wholefile.Write(s.notePath(id), []byte(strings.Join(append(known, app), "\n")), 0o600)
		if err != nil {
			return err
		}
	}
	return nil
}

// listPaths returns, by ID, what the subfolders of the data folder have of each preview.
func (s *Sweeper) listPaths() map[string][]string {
	paths := make(map[string][]string)
	names, _ := fs.Glob(os.DirFS(s.opts.Folder), "*/"+spec.PreviewIDPrefix+"*") // the pattern is valid
	for _, name := range names {
		id := filepath.Base(name)
		if spec.IsPreviewID(id) {
			paths[id] = append(paths[id], filepath.Join(s.opts.Folder, name))
		}
	}
	return paths
}

// sweepBuilds needs no current configuration, because a cache that is removed too early only costs time.
func (s *Sweeper) sweepBuilds() error {
	all, err := s.list(s.config.State())
	if err != nil {
		return err
	}
	var previews []spec.Preview
	for _, r := range all {
		previews = append(previews, r.Preview)
	}
	return s.opts.RemoveBuilds(previews)
}

func (s *Sweeper) sweep(ctx context.Context) error {
	paths := s.listPaths()
	if len(paths) == 0 {
		return nil
	}
	all, err := s.list(s.config.State())
	if err != nil {
		return err
	}
	maps.DeleteFunc(paths, func(id string, _ []string) bool { return hasID(all, id) })
	// A server that lags may not know a preview whose build it has taken. Without a majority, nothing is removed.
	if len(paths) == 0 || s.config.CatchUp(ctx) != nil {
		return nil //nolint:nilerr // status reports a lost majority
	}
	state := s.config.State()
	all, err = s.list(state)
	if err != nil {
		return err
	}
	for id, own := range paths {
		if !hasID(all, id) {
			err = errors.Join(err, s.removePreview(state, id, own))
		}
	}
	return err
}

// removePreview removes the paths last, because they show the next round what is left to do.
func (s *Sweeper) removePreview(state *spec.Cluster, id string, paths []string) error {
	for app := range state.Apps.Pointers() {
		if app.PreviewID == id {
			return nil
		}
	}
	apps := slices.DeleteFunc(s.readNote(id), state.Apps.Has) // a new preview may have taken a name
	if slices.ContainsFunc(apps, s.opts.HasWorkers) {
		return nil
	}
	err := s.opts.RemoveUser(id)
	if err != nil {
		return err
	}
	err = s.opts.RemoveLogs(apps)
	if err != nil {
		return err
	}
	for _, path := range paths {
		err = os.RemoveAll(path)
		if err != nil {
			return err
		}
	}
	return nil
}
