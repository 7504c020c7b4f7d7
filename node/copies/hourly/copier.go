package hourly

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/node/copies"
	"meshnode/node/copies/packs"
	"meshnode/node/host/stat"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/backup"
	"meshnode/node/portable/text/foldername"
	"meshnode/store/spec"
	"meshnode/store/tick"
)

const (
	// A copy that has failed is repeated after retryTime, and so that it takes no more than a fifth of the time.
	retryTime, retryShare = 2 * time.Minute, 5
	copyTimeout           = 24 * time.Hour
	// holderPatience is for how long the server with the copies may be away, before another gets all files anew.
	holderPatience = 2 * time.Hour
)

// Data is the data of the apps on this server.
type Data interface {
	// AddData writes a project's files, and returns their paths.
	AddData(project string, w *backup.Writer) ([]backup.Path, error)
	// HasLocalFiles reports whether a project has logs or the like, which the cluster does not record.
	HasLocalFiles(project string) bool
	// FindVanished returns what this server has lost, until the cluster has recorded that.
	FindVanished(project string) spec.MissingData
	// RecoverData adds the files of a version.
	RecoverData(ctx context.Context, in api.DataMove, from *packs.Reader) (api.DataMoveResult, error)
}

// Options configures New.
type Options struct {
	Node       string
	Folder     string // for the lists of what each place has, and for what a restore reads
	Data       Data
	OpenPlaces func(api.BucketAccess) copies.Places
	HasBucket  func() bool
	Config     func() *spec.Cluster
	Now        func() time.Time
	Logger     hclog.Logger
}

// Copier makes this server's copies.
type Copier struct {
	Options
	places copies.Places // with the cluster's own bucket
	mu     sync.Mutex    // guards routes, and the fields of each that findings read
	routes map[routeID]*route
}

// routeID is the way of one project's files to one kind of place.
type routeID struct {
	project   string
	isOffSite bool
}

type route struct {
	choice       copies.Choice
	copied       time.Time // when the last copy began
	ended        time.Time // the last attempt
	retryAt      time.Time
	problem      error // nil after a copy that lacks nothing
	failingSince time.Time
}

// New returns an idle Copier.
func New(o Options) *Copier {
	return &Copier{Options: o, places: o.OpenPlaces(api.BucketAccess{}), routes: make(map[routeID]*route)}
}

// Run copies each full hour, and at once what has no copy, until ctx ends.
func (c *Copier) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	// A slow bucket must not hold up the other copy. It begins later, so that a database seldom needs room for two copies at once.
	for isOffSite, delay := range map[bool]time.Duration{false: 0, true: 30 * time.Second} {
		wg.Go(func() {
			for tick.Sleep(ctx, tick.Until(time.Minute)+delay) {
				c.CopyDue(ctx, isOffSite)
			}
		})
	}
}

// hasPlace reports whether there is somewhere to copy to. A temporary server's files are not the cluster's.
func (c *Copier) hasPlace(isOffSite bool) bool {
	servers := c.places.ListServers()
	if !slices.Contains(servers, c.Node) {
		return false
	}
	if isOffSite {
		return c.HasBucket()
	}
	return len(servers) > 1
}

func (c *Copier) locateSpool(id routeID) string {
	kind := "server"
	if id.isOffSite {
		kind = "bucket"
	}
	return filepath.Join(c.Folder, kind, foldername.Of(id.project))
}

// listRoutes includes a project that has had files here, whose last version has to say that they are gone.
func (c *Copier) listRoutes(isOffSite bool) (ids []routeID) {
	state := c.Config()
	projects := make(map[string]bool)
	for app := range state.Apps.Pointers() {
		projects[app.Bundle.Project] = !app.Bundle.IsZero() && !app.IsPreview()
	}
	for _, project := range slices.Sorted(maps.Keys(projects)) {
		id := routeID{project, isOffSite}
		if !projects[project] {
			continue
		}
		if len(state.Data[project][c.Node]) > 0 || c.Data.HasLocalFiles(project) || stat.Exists(c.locateSpool(id)) {
			ids = append(ids, id)
		}
	}
	return ids
}

// CopyDue makes the copies that are due for one kind of place.
func (c *Copier) CopyDue(ctx context.Context, isOffSite bool) {
	var ids []routeID
	if c.hasPlace(isOffSite) {
		ids = c.listRoutes(isOffSite)
	}
	routes := c.renewRoutes(isOffSite, ids)
	for i, id := range ids {
		r, begun := routes[i], c.Now()
		if !r.isDue(begun) {
			continue
		}
		isCopied, err := c.copy(ctx, id, r)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			c.Logger.Debug("the copy of a project's files has failed", "what", id.project, "err", err)
		}
		c.mu.Lock()
		r.note(begun, c.Now(), isCopied, err)
		c.mu.Unlock()
	}
}

// renewRoutes keeps the routes of one kind of place that have these IDs, and returns them.
func (c *Copier) renewRoutes(isOffSite bool, ids []routeID) (routes []*route) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.routes, func(id routeID, _ *route) bool { return id.isOffSite == isOffSite && !slices.Contains(ids, id) })
	for _, id := range ids {
		if c.routes[id] == nil {
			c.routes[id] = &route{choice: copies.Choice{Self: c.Node, Patience: holderPatience}, ended: c.Now()}
		}
		routes = append(routes, c.routes[id])
	}
	return routes
}

func (r *route) isDue(now time.Time) bool {
	const hourFormat = "2006-01-02 15"
	wait := r.retryAt.Sub(now)
	if wait > 0 && wait < copyTimeout { // longer only if the clock was set back
		return false
	}
	return r.copied.Format(hourFormat) != now.Format(hourFormat)
}

func (r *route) note(begun, ended time.Time, isCopied bool, err error) {
	if isCopied {
		r.copied = begun
	} else {
		r.retryAt = ended.Add(max(retryTime, retryShare*ended.Sub(begun)))
	}
	if r.problem == nil {
		r.failingSince = begun
	}
	r.problem, r.ended = err, ended
}

// copy returns an error too if the version lacks a file.
func (c *Copier) copy(ctx context.Context, id routeID, r *route) (isCopied bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	version := packs.Version{Series: packs.Series{Project: foldername.Of(id.project), Node: c.Node}, Time: c.Now()}
	has, err := c.choosePlace(ctx, id, version.Series, r)
	if err != nil {
		return false, err
	}
	missing, err := c.writeVersion(ctx, id, has, version)
	if !errors.As(err, new(ownError)) {
		r.choice.Report(err, c.Now())
	}
	if err != nil {
		return false, err
	}
	if len(missing) > 0 {
		return true, errors.New("it lacks " + missing[0])
	}
	return true, nil
}

func (c *Copier) choosePlace(ctx context.Context, id routeID, s packs.Series, r *route) (copies.Content, error) {
	if id.isOffSite {
		has := c.places.SurveyBucket(ctx, s.Folder()).Find(copies.BucketName)
		if has.Name == "" {
			return has, errors.New("the bucket has been removed")
		}
		return has, has.Err
	}
	series := copies.Series{IsNew: !stat.Exists(c.locateSpool(id)), Progress: func(has copies.Content) int64 {
		versions := packs.ListVersions(has)
		if len(versions) == 0 {
			return 0
		}
		return versions[len(versions)-1].Time.Unix()
	}}
	return r.choice.Choose(c.places.SurveyServers(ctx, s.Folder()), series, c.Now())
}

// ownError is a failure on this server, for which another place would be no remedy.
type ownError struct{ error }

func (c *Copier) writeVersion(ctx context.Context, id routeID, has copies.Content, v packs.Version) (missing []string, _ error) {
	spool := c.locateSpool(id)
	sink, err := packs.NewWriter(ctx, has, v, spool)
	if err != nil {
		return nil, err
	}
	wasPartial := c.hasLostFiles(id.project)
	w := backup.NewSinkWriter(sink)
	paths, err := c.Data.AddData(id.project, w)
	if err != nil {
		sink.Abort()
		if !sink.HasFailed() {
			err = ownError{err}
		}
		return nil, err
	}
	if len(paths) == 0 && !stat.Exists(spool) { // it has only declared caches, or a network disk
		return w.Summary.Missing, nil
	}
	err = sink.Commit(paths, w.Summary.Missing, wasPartial || c.hasLostFiles(id.project))
	if err == nil && len(paths) == 0 {
		err = os.RemoveAll(spool)
	}
	return w.Summary.Missing, err
}

// hasLostFiles keeps a server that has come back empty from making its emptiness the version to restore.
func (c *Copier) hasLostFiles(project string) bool {
	isVanished := len(c.Data.FindVanished(project).Paths) > 0 // first, because this ends when the record is there
	emptied := spec.MissingData{Node: c.Node, IsEmptied: true}
	return isVanished || len(c.Config().Data[project][emptied.Key()]) > 0
}
