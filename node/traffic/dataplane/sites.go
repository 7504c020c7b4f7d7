package dataplane

import (
	"maps"
	"net/netip"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"meshnode/balancer/web"
	"meshnode/balancer/web/cache"
	"meshnode/node/host/rights"
	"meshnode/node/traffic/dataplane/files"
	"meshnode/node/traffic/dataplane/passwords"
	"meshnode/node/traffic/dataplane/rules"
	"meshnode/node/workers/logs"
	"meshnode/store/spec"
)

// siteState holds the state of HTTP apps across configuration changes. httpProxy.mu guards its unsynchronized fields.
type siteState struct {
	limits      reuseCache[*web.RateLimit]
	basicAuth   reuseCache[*web.BasicAuth] // by realm
	accessLogs  map[string]*logs.AccessLog
	passthrough atomic.Pointer[map[string]string] // app by host, for apps that terminate TLS themselves
	files       map[string]siteFiles              // by app
	listed      listedRoutes
	rollouts    rolloutTracker
	tlsProbes   greeted       // results of probing unresponsive workers for TLS
	index       atomic.Uint64 // of the last applied configuration
}

// reuseCache carries stateful objects over to the next configuration if their settings are unchanged.
type reuseCache[T any] struct{ current, previous map[string]T }

// nextGeneration starts a new configuration. Entries that are not requested again are dropped by the following call.
func (c *reuseCache[T]) nextGeneration() { c.current, c.previous = make(map[string]T), c.current }

func (c *reuseCache[T]) getOrCreate(name string, matches func(T) bool, create func() T) T {
	value, ok := c.current[name] // locations share the object of their site
	if !ok {
		value, ok = c.previous[name]
	}
	if !ok || !matches(value) {
		value = create()
	}
	c.current[name] = value
	return value
}

// rebuildRoutes builds the engine's route table from the current configuration, and opens or closes the HTTP and HTTPS ports.
func (h *httpProxy) rebuildRoutes() {
	h.mu.Lock()
	defer h.mu.Unlock()
	c := h.cluster.State()
	perRequest, served, passthrough := make(map[string]bool), make(map[string]bool), make(map[string]string)
	var routes []web.Route
	needHTTP, needHTTPS := false, false
	h.sites.limits.nextGeneration()
	h.sites.basicAuth.nextGeneration()
	for name, app := range c.Apps.All() {
		perRequest[name] = app.Web.IsHTTPOnOwnPort()
		isPassthrough := app.Web.TLS == spec.TLSPassthrough
		if !app.Web.IsHTTP() && !isPassthrough {
			continue
		}
		served[name] = true
		route := h.buildRoute(name, app)
		h.updateRollout(c, app)
		if isPassthrough {
			for _, host := range app.Web.Hosts {
				if other, taken := passthrough[host]; !taken || rankForHost(c, name) <= rankForHost(c, other) {
					passthrough[host] = name
				}
			}
		}
		needHTTP = needHTTP || len(app.Web.Hosts) > 0 || len(app.Web.Paths) > 0
		needHTTPS = needHTTPS || route.Site.Secure
		routes = append(routes, route)
	}
	slices.SortStableFunc(routes, func(a, b web.Route) int { return rankForHost(c, a.Site.App) - rankForHost(c, b.Site.App) })
	h.sites.listed = listedRoutes{table: web.NewTable(routes), passthrough: passthrough}
	h.publishRoutes(c)
	h.sites.pruneFiles(served)
	h.sites.rollouts.pruneSites(served)
	h.pages.prune(served)
	h.perRequest.Store(&perRequest)
	h.sites.index.Store(c.Index)
	h.pruneAccessLogs(c)
	h.Proxy.InitGate("", sharedGate(c)) // after an upgrade, clients may arrive before watchApps has run
	h.syncSitePort(c, keyHTTP, spec.SettingHTTPPort, needHTTP)
	h.syncSitePort(c, keyHTTPS, spec.SettingHTTPSPort, needHTTPS)
	if c.ID != "" {
		h.acceptPredecessors()
	}
}

// rankForHost orders apps that share a host, such as a renamed app and its predecessor. The lowest rank gets the requests: 0 is running; 1
// is still being started by a deploy, or was replaced; 2 is stopped.
func rankForHost(c *spec.Cluster, name string) int {
	if c.Apps.Get(name).Stopped {
		return 2
	}
	if d, open := c.Deploying(name); open {
		if item := d.Items[d.IndexOf(name)]; item.Before == nil || item.Before.Stopped {
			return 1
		}
		return 0
	}
	app := c.Apps.Get(name)
	if app.ReplacedBy != "" || isSuperseded(app, c.Apps.Get(c.Sources[app.ProjectName()].MainApp)) {
		return 1
	}
	return 0
}

// isSuperseded recognizes a replaced app that was stored without Saved.ReplacedBy: its project's main app has its host, and other files.
func isSuperseded(app, main spec.App) bool {
	isMainHost := func(host string) bool { return slices.Contains(main.Web.Hosts, host) }
	return !main.Stopped && main.Bundle.Name != app.Bundle.Name && slices.ContainsFunc(app.Web.Hosts, isMainHost)
}

// tryReuseRoutes keeps the route table when only rollouts or added hosts have changed. It returns false if rebuildRoutes is needed.
func (h *httpProxy) tryReuseRoutes(previous, c *spec.Cluster, changed []string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if applied := h.sites.index.Load(); applied != previous.Index { // rebuildRoutes has run in between
		return applied >= c.Index
	}
	for _, name := range changed {
		app := c.Apps.Get(name)
		h.updateRollout(c, app)
		if old, served := h.sites.files[name]; served && !old.isEqual(h.loadFiles(name, app)) {
			return false
		}
	}
	h.followAddedHosts(c)
	h.sites.index.Store(c.Index)
	return true
}

// buildRoute returns an app's route, with a location for each part that has its own settings. All build methods require h.mu.
func (h *httpProxy) buildRoute(name string, app spec.App) web.Route {
	static := h.loadFiles(name, app)
	whole := rules.Part{Web: app.Web}
	r := web.Route{Hosts: app.Web.Hosts, Paths: app.Web.Paths, Site: h.buildSite(app, whole, static),
		Named: h.buildNamedParts(app, whole, static)}
	r.Stripped, r.Counter, r.Canary =
		rules.StrippedPrefixes(app.Web), h.plane.Counters.ForApp(app), &h.sites.rollouts.ensureSite(name).canary
	if h.deployed.Assets != nil && !app.IsFileServer() {
		r.Hashed = &h.sites.rollouts.ensureSite(name).hashed
	}
	if !app.IsFileServer() {
		r.Pages = h.pages.forSite(app)
	}
	if static.folder == nil && r.Site.Files != nil {
		r.FilesEmpty = h.deployed.Assets.SingleRelease(name)
	}
	for _, part := range rules.Parts(app.Web) {
		r.Locations = append(r.Locations,
			web.Location{Path: part.Path, Site: h.buildSite(app, part, static), Named: h.buildNamedParts(app, part, static)})
	}
	return r
}

// buildNamedParts returns the locations within parent that match by file or folder name rather than by path.
func (h *httpProxy) buildNamedParts(app spec.App, parent rules.Part, static siteFiles) (out []web.Location) {
	for _, part := range rules.NamedParts(app.Web, parent) {
		out = append(out, web.Location{Path: strings.TrimPrefix(part.Path, parent.Path+" "), Site: h.buildSite(app, part, static),
			HasOwnGuard: part.HasOwnGuard})
	}
	return out
}

func (h *httpProxy) buildSite(app spec.App, part rules.Part, static siteFiles) *web.Site {
	w, name := part.Web, app.Name
	s := &web.Site{App: name, Picker: h.Balancer.Picker(name), Secure: len(w.Hosts) > 0 && w.TLS != spec.TLSOff,
		Cookie: w.Sticky == spec.StickyCookie, MaxBody: w.MaxBody, Rules: h.buildRules(app, part, static),
		Policy: web.Policy{Limit: h.buildRateLimit(name, part), Compress: w.Compress, ResponseTimeout: responseTimeout(w),
			Stopped:    app.Stopped,
			ClientCAs:  w.ClientCA,
			OnResponse: h.newResponseRecorder(name), ReleaseOf: h.newReleaseLookup(name)}}
	s.Cache = w.Cache
	s.CompressesPages = w.Compress && runsNext(app)
	if s.Secure {
		s.AwaitsCertificate = h.awaitsCertificateIfAdded(app, h.matchSecureHosts(app))
	}
	if w.TLS == spec.TLSPassthrough {
		s.Protocol = web.TLS
	} else if w.Protocol == spec.ProtocolGRPC && part.Port == 0 {
		s.Protocol = web.GRPC
	}
	keepsAssets := h.deployed.Assets != nil && app.KeepsAssets()
	if (static.folder != nil || keepsAssets) && part.Port == 0 {
		s.Files = newFileSource(files.Source{App: name, Folder: static.folder, Bundle: static.bundle, Assets: h.deployed.Assets},
			h.files, static.shelf)
	}
	if page := static.pages[w.MaintenancePage]; page != nil {
		s.DownPage = page.Read
	}
	if s.Cookie {
		s.FormerServer = app.FormerServer()
	}
	s.ProxyProtocol = app.Process.SendProxy != ""
	s.Trusted, _ = app.Clients.Networks() // already validated
	if app.Clients.Connections > 0 || app.Clients.PerClient > 0 {
		s.AcquireConn = func(client netip.Addr) func() { return h.Proxy.Enter(name, client) }
	}
	if w.AccessLog {
		s.Log = h.openAccessLog(name).Write
	}
	return s
}

// runsNext reports whether the app is Next.js, which compresses each response by itself.
func runsNext(app spec.App) bool {
	return slices.ContainsFunc(app.Command, func(word string) bool {
		return path.Base(word) == "next" || strings.Contains(word, ".next/standalone/")
	})
}

// matchSecureHosts leaves out names like localhost, which would wait for ever. It returns nil if no host is left.
func (h *httpProxy) matchSecureHosts(app spec.App) func(host string) bool {
	secure := slices.DeleteFunc(slices.Clone(app.ListSecureHosts()), func(host string) bool {
		return app.Web.TLS != spec.TLSManual && !h.tls.CanCertify(h.cluster.State(), host)
	})
	if len(secure) == 0 {
		return nil
	}
	all := app.Web.Hosts
	return func(host string) bool {
		if slices.Contains(all, host) {
			return slices.Contains(secure, host)
		}
		return slices.ContainsFunc(secure, func(name string) bool { return name[0] == '*' && strings.HasSuffix(host, name[1:]) })
	}
}

func (h *httpProxy) buildRules(app spec.App, part rules.Part, static siteFiles) *web.Rules {
	r := rules.Build(part)
	if r == nil {
		return nil
	}
	r.IsStatic = app.IsFileServer()
	if users := part.Web.Rules.Users; len(users) > 0 {
		realm := app.Name + part.AuthOrigin
		r.Auth = h.sites.basicAuth.getOrCreate(realm, func(g *web.BasicAuth) bool { return g.Is(users) }, func() *web.BasicAuth {
			return web.NewBasicAuth(realm, users, passwords.Matches)
		})
	}
	if pages := part.Web.Rules.ErrorPages; len(pages) > 0 {
		r.ErrorPage = func(status int) *web.Page {
			name := rules.FindErrorPage(pages, status)
			if page := static.pages[name]; page != nil {
				if text := page.Read(); text != nil {
					return &web.Page{ContentType: files.ContentType(name), Body: text}
				}
			}
			return nil
		}
	}
	return r
}

// siteFiles holds the files that the node serves for an app. They are read as the app's user.
type siteFiles struct {
	folder *files.Folder          // nil if the app has no root
	shelf  *cache.Shelf           // of folder
	bundle string                 // names the packed release that folder came from
	pages  map[string]*files.Page // error and maintenance pages, by configured path
}

// loadFiles returns an app's files, reusing the unchanged ones. The caller holds h.mu.
func (h *httpProxy) loadFiles(name string, app spec.App) siteFiles {
	old, next := h.sites.files[name], siteFiles{pages: make(map[string]*files.Page)}
	root, locate := app.Web.Root, func(path string) string { return path }
	running, _ := h.cluster.State().For(app, h.cluster.Node)
	if !running.Bundle.IsZero() { // use the files of the release that this node runs
		locate = func(path string) string { return h.deployed.ResolvePaths(running, path) }
		root = locate(running.Web.Root)
	}
	var user *rights.User
	var err error
	if h.deployed.LookupUser != nil {
		user, err = h.deployed.LookupUser(running)
	}
	if err == nil { // on error, workers cannot start either and report the cause
		if root != "" && !app.NeedsPassword() { // otherwise the workers serve the files and check the password
			next.folder, next.shelf, next.bundle = old.folder, old.shelf, running.Bundle.Name
			if !next.folder.Is(root, user) {
				next.folder, next.shelf = files.NewFolder(root, user), h.store.NewShelf()
			}
		}
		for _, pages := range append(app.Web.AllErrorPages(), map[string]string{"": app.Web.MaintenancePage}) {
			for _, path := range pages {
				if resolved := locate(path); path != "" && next.pages[path] == nil {
					if next.pages[path] = old.pages[path]; !next.pages[path].Is(resolved, user) {
						next.pages[path] = files.NewPage(resolved, user)
					}
				}
			}
		}
	}
	old.closeUnused(next)
	if h.sites.files == nil {
		h.sites.files = make(map[string]siteFiles)
	}
	h.sites.files[name] = next
	return next
}

func (f siteFiles) isEqual(other siteFiles) bool {
	return f.folder == other.folder && f.bundle == other.bundle && maps.Equal(f.pages, other.pages)
}

func (f siteFiles) closeUnused(next siteFiles) {
	if f.shelf != next.shelf {
		f.shelf.Close()
	}
	for path, page := range f.pages {
		if next.pages[path] != page {
			page.Close()
		}
	}
}

// pruneFiles drops the files of apps that are not in served. The caller holds httpProxy.mu.
func (s *siteState) pruneFiles(served map[string]bool) {
	for name, old := range s.files {
		if !served[name] {
			old.closeUnused(siteFiles{})
			delete(s.files, name)
		}
	}
}

// responseTimeout returns how long a worker may take to start its response; 0 means no limit.
func responseTimeout(w spec.Web) time.Duration {
	if w.ResponseTimeout == 0 && w.Protocol != spec.ProtocolGRPC { // gRPC calls have their own deadlines
		w.ResponseTimeout = spec.DefaultResponseSeconds
	}
	return spec.Seconds(max(w.ResponseTimeout, 0))
}

// buildRateLimit returns a location's rate limiter, or nil. An unchanged limiter keeps its counts.
func (h *httpProxy) buildRateLimit(name string, part rules.Part) *web.RateLimit {
	r := part.Web.RateLimit
	if r.Requests == 0 {
		return nil
	}
	name += part.LimitOrigin
	return h.sites.limits.getOrCreate(name, func(l *web.RateLimit) bool { return l.Is(r.Requests, spec.Seconds(r.Seconds)) },
		func() *web.RateLimit { return web.NewRateLimit(r.Requests, spec.Seconds(r.Seconds)) })
}

func (h *httpProxy) openAccessLog(name string) *logs.AccessLog {
	if h.sites.accessLogs == nil {
		h.sites.accessLogs = make(map[string]*logs.AccessLog)
	}
	accessLog := h.sites.accessLogs[name]
	if accessLog == nil {
		accessLog = h.plane.Supervisor.Logs().OpenAccessLog(name)
		h.sites.accessLogs[name] = accessLog
	}
	return accessLog
}

// pruneAccessLogs closes the logs that are no longer enabled. Requests in flight may lose their log lines.
func (h *httpProxy) pruneAccessLogs(c *spec.Cluster) {
	for name, accessLog := range h.sites.accessLogs {
		if !c.Apps.Get(name).Web.AccessLog {
			delete(h.sites.accessLogs, name)
			accessLog.Close()
		}
	}
}

// closeLogsAndPages must be called after the last request has finished.
func (h *httpProxy) closeLogsAndPages() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sites.pruneFiles(nil)
	h.pruneAccessLogs(&spec.Cluster{})
}

func (h *httpProxy) findPassthroughApp(host string) (app string, ok bool) {
	byHost := *h.sites.passthrough.Load()
	if app, ok = byHost[host]; !ok {
		app, ok = byHost[spec.Wildcard(host)]
	}
	return app, ok
}
