package dataplane

import (
	"cmp"
	"context"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"meshnode/balancer"
	"meshnode/balancer/web/cache"
	"meshnode/mesh"
	"meshnode/node/portable/api"
	"meshnode/node/traffic/dataplane/purges"
	"meshnode/store/spec"
)

// pageStores keeps each app's stored pages in step with its workers on this server.
type pageStores struct {
	store  *cache.Store
	purges *purges.Ledger

	mu    sync.Mutex // guards byApp and its values
	byApp map[string]*appPages
}

type appPages struct {
	*cache.Pages
	releases []uint64 // of the workers that get requests
	modified uint64   // the app's, when its pages were last cleared for a change
}

func newPageStores(ledger *purges.Ledger) *pageStores {
	return &pageStores{store: cache.NewStore(cache.Limit), purges: ledger, byApp: make(map[string]*appPages)}
}

func openPurges(opts Options) *purges.Ledger {
	view := opts.Cluster
	return purges.Open(purges.Options{Folder: filepath.Join(opts.Folder, "run", "purges"), Node: view.Node,
		Peers: func() ([]mesh.Member, bool) {
			peers := view.LivePeers()
			return peers, len(peers) > 0 || len(view.Store.Servers()) <= 1
		},
		Ask: func(ctx context.Context, m mesh.Member, ours api.Purges) (api.Purges, error) {
			return api.Ask(ctx, view.Client(m), api.OpSharePurges, ours)
		},
		HasApp: func(name string) bool {
			c := view.State()
			return c.Index == 0 || c.Apps.Get(name).Name != ""
		},
		Timeout: view.PeerTimeout, Logger: opts.Logger.Named("purges")})
}

// find needs s.mu.
func (s *pageStores) find(app string) *appPages {
	if s.byApp[app] == nil {
		s.byApp[app] = &appPages{Pages: s.store.NewPages(s.purges.Table(app))}
	}
	return s.byApp[app]
}

// forSite returns a site's pages. A change of its settings clears them. In a rollout, setWorkers does.
func (s *pageStores) forSite(app spec.App) *cache.Pages {
	s.mu.Lock()
	defer s.mu.Unlock()
	pages := s.find(app.Name)
	if app.Web.Cache || runsNext(app) {
		pages.Use()
	}
	if pages.modified == app.Modified || app.Rollout.Open() {
		return pages.Pages
	}
	pages.modified = app.Modified
	if len(pages.releases) > 0 {
		pages.Clear()
	}
	return pages.Pages
}

// setWorkers clears an app's pages when the last worker of a release has left, so that they are all of a release that serves here.
func (s *pageStores) setWorkers(app string, workers []balancer.Worker) {
	var releases []uint64
	for _, w := range workers {
		releases = append(releases, w.Release)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	pages := s.find(app)
	hasLeft := func(release uint64) bool { return !slices.Contains(releases, release) }
	switch {
	case len(releases) == 0:
		pages.Close()
	case len(pages.releases) == 0 || slices.ContainsFunc(pages.releases, hasLeft):
		pages.Clear()
	}
	pages.releases = releases
}

func (s *pageStores) prune(served map[string]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for app, pages := range s.byApp {
		if !served[app] && len(pages.releases) == 0 {
			delete(s.byApp, app)
		}
	}
}

// PurgeRoutes returns the API routes for operators and for peers.
func (p *Plane) PurgeRoutes() (operators, peers []api.Route) {
	receive := func(_ context.Context, _ api.Request, theirs api.Purges) (api.Purges, error) {
		return p.Purges.Receive(theirs)
	}
	return []api.Route{api.OpPurgeCache.Handle(p.purgeCache)}, []api.Route{api.OpSharePurges.Handle(receive)}
}

func (p *Plane) purgeCache(ctx context.Context, r api.Request, in api.PurgeRequest) (api.PurgeResult, error) {
	if p.cluster.State().Apps.Get(r.App).Name == "" {
		return api.PurgeResult{}, api.Errorf(api.CodeNotFound, "see: meshnode list", "there is no app %q", r.App)
	}
	behind, err := p.Purges.Purge(ctx, r.App, listPurges(in))
	if err != nil {
		return api.PurgeResult{}, api.Errorf(api.CodeFailed, "", "%s cannot %v", p.cluster.Node, err)
	}
	return api.PurgeResult{App: r.App, Servers: len(p.cluster.LivePeers()) + 1 - len(behind), Behind: behind}, nil
}

func listPurges(in api.PurgeRequest) (list []api.Purge) {
	var tags []cache.Tag
	for _, name := range in.Tags {
		tags = append(tags, cache.TagOf(name))
	}
	for _, path := range in.Paths {
		bare := cmp.Or(strings.TrimSuffix(path, "/"), "/") // the tags of Next.js lack the slash, and some are escaped
		tags = append(tags, cache.PathTag(path), cache.PathTag(bare), cache.PathTag((&url.URL{Path: bare}).EscapedPath()))
	}
	if len(tags) == 0 {
		tags = append(tags, cache.EverythingTag())
	}
	for _, tag := range slices.Compact(tags) {
		list = append(list, api.Purge{Tag: uint64(tag)})
	}
	return list
}
