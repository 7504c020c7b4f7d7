package stats

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// maxSegments limits the size of a table. The last tenth is reserved for failing routes.
	maxSegments = 800
	maxDepth    = 8
	// A segment with this many literal children (words), or this many hyphenated ones, has them collapsed into ":id".
	maxWords, maxHyphenated = 32, 12
	// A namespace, such as / or /api, may have maxNamespaceWords. Then only words with fewer than minRequests are collapsed.
	maxNamespaceWords, minRequests = 128, 3
)

// Request describes a finished request. The table does not retain its slices.
type Request struct {
	Method, Path, ID    []byte
	Status              int
	Took                time.Duration
	Cause, Node, Worker string
	HadWorker           bool // the request reached a worker
	IsCached            bool // the node has answered it from memory
	// Release is the worker's release during a rollout, and 0 otherwise.
	Release uint64
}

// segment is a node of the path tree. The root's children are the HTTP methods.
type segment struct {
	children    map[string]*segment
	counts      *routeCounts // nil if no route ends here
	isNamespace bool
	collapsed   bool // all words below it count as ":id"
}

// RouteTable counts one site's requests on one server by route, learning patterns such as "GET /users/:id". The zero value is empty.
type RouteTable struct {
	mu       sync.Mutex // guards all below
	root     segment
	size     int
	tick     int  // number of calls to Advance
	isPruned bool // rare routes were already pruned during this tick

	release  uint64     // the current release; a higher number in a request was rolled back or is unknown
	watchEnd int        // the tick at which the comparison with the previous release ends
	site     Comparison // outcomes of all routes before and since the release
}

// Count counts a request. A failure of a rolled-back release does not extend the route's failure streak.
func (t *RouteTable) Count(r *Request) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := cmp.Or(t.findRoute(r), &t.root)
	if s.counts == nil {
		s.counts = &routeCounts{}
	}
	streak := s.counts.failureStreak
	if s.counts.countRequest(r); r.HadWorker {
		if r.Status >= 500 && r.Release > t.release {
			s.counts.rolledBackFails, s.counts.rolledBackTick, s.counts.failureStreak = s.counts.rolledBackFails+1, t.tick, streak
		}
		t.addToComparison(&s.counts.comparison, r)
		if s != &t.root {
			t.addToComparison(&t.site, r)
		}
	}
}

func (t *RouteTable) addToComparison(c *Comparison, r *Request) {
	outcome := Outcomes{Requests: 1}
	if r.Status >= 500 {
		outcome.Failed = 1
	}
	switch {
	case r.Release > t.release || t.tick >= t.watchEnd: // the release is rolled back, unknown or no longer new
	case r.Release != 0 && r.Release < t.release:
		c.OldWorkers = c.OldWorkers.Plus(outcome)
	case r.Release != 0 || c.Now.Requests < watchedRequests:
		c.Now = c.Now.Plus(outcome)
	}
}

// findRoute returns nil for a request that counts as OtherRoute.
func (t *RouteTable) findRoute(r *Request) *segment {
	if r.Status >= 500 && isMalformed(r.Path) {
		return nil
	}
	if s := t.walkPath(r, false); s != nil && s.counts != nil {
		return s
	} else if !canCreateRoute(r) {
		return nil
	}
	if t.size >= maxSegments*9/10 && !t.isPruned {
		t.isPruned = true
		t.pruneRoutes(&t.root, (*routeCounts).isRare)
	}
	if t.size+maxDepth+1 > maxSegments || (t.size >= maxSegments*9/10 && r.Status < 500) {
		return nil
	}
	return t.walkPath(r, true)
}

// canCreateRoute reports whether r shows that its route exists. A redirected GET does not: a site with a login redirects any path.
func canCreateRoute(r *Request) bool {
	hasHung := r.Took >= OverdueTime || (r.Status == StatusAbandoned && r.Took >= time.Second)
	if r.Cause == CauseConfined {
		return true
	}
	switch string(r.Method) {
	case "GET", "HEAD", "OPTIONS":
		return r.Status < 300 ||
			r.Status == 304 ||
			(r.HadWorker && (r.Status >= 500 || hasHung))
	case "POST", "PUT", "PATCH", "DELETE", "QUERY":
		return r.Status < 400 ||
			(r.HadWorker && (r.Status >= 500 || hasHung))
	}
	return false
}

// walkPath returns the segment for a request's method and path. A missing segment is added if create is set, and yields nil otherwise.
func (t *RouteTable) walkPath(r *Request, create bool) *segment {
	s := t.root.children[string(r.Method)]
	if s == nil && create {
		s = t.addChild(&t.root, string(r.Method))
		s.isNamespace = true
	}
	for rest, depth := r.Path, 0; s != nil && len(rest) > 0 && depth < maxDepth; {
		word := rest
		if i := bytes.IndexByte(rest, '/'); i < 0 {
			rest = nil
		} else if word, rest = rest[:i], rest[i+1:]; i == 0 {
			continue
		}
		depth++
		if child := s.children[string(word)]; child != nil {
			s = child
			continue
		}
		switch pattern := s.findPattern(word, r); {
		case !create:
			s = s.children[pattern]
		case pattern == "" && t.makeRoomForWord(s, r):
			s = t.addChild(s, string(word))
		default:
			s = t.addChild(s, cmp.Or(pattern, idPattern))
		}
	}
	return s
}

func (s *segment) findPattern(word []byte, r *Request) string {
	slugHyphens := 2
	if s.isNamespace || string(r.Method) != "GET" { // such as POST /create-checkout-session
		slugHyphens = 4
	}
	pattern := segmentPattern(word, slugHyphens)
	if pattern == "" && s.collapsed {
		return idPattern
	}
	return pattern
}

func (t *RouteTable) addChild(parent *segment, name string) *segment {
	if parent.children == nil {
		parent.children = make(map[string]*segment)
	}
	if parent.children[name] == nil {
		parent.children[name] = &segment{isNamespace: isNamespace(name)}
		t.size++
	}
	return parent.children[name]
}

// makeRoomForWord reports whether s can take another literal child. At the limit, it collapses existing children into ":id".
func (t *RouteTable) makeRoomForWord(s *segment, r *Request) bool {
	if s.isNamespace && len(s.children) < maxNamespaceWords {
		return true
	}
	var words []string
	hyphenated := 0
	for name, child := range s.children {
		if name != idPattern &&
			name[0] != '*' &&
			(!s.isNamespace || child.isRare()) {
			words, hyphenated = append(words, name), hyphenated+min(strings.Count(name, "-"), 1)
		}
	}
	if !s.isNamespace &&
		len(words) < maxWords &&
		(hyphenated < maxHyphenated || string(r.Method) != "GET") {
		return true
	}
	for _, word := range words {
		t.mergeSubtree(t.addChild(s, idPattern), s.children[word])
		delete(s.children, word)
	}
	s.collapsed = !s.isNamespace
	return s.isNamespace && (len(words) > 0 || r.Status >= 500)
}

func (c *routeCounts) isRare() bool {
	sum := c.sumHalfHour()
	return sum.Requests < minRequests && sum.Failed == 0
}

func (s *segment) isRare() bool {
	for _, child := range s.children {
		if !child.isRare() {
			return false
		}
	}
	return s.counts == nil || s.counts.isRare()
}

func (s *segment) takeCounts(src *segment) {
	if s.counts == nil {
		s.counts = src.counts
	} else if src.counts != nil {
		s.counts.mergeFrom(src.counts)
	}
	src.counts = nil
}

// mergeSubtree moves the routes of src into dst. The caller removes src from its parent.
func (t *RouteTable) mergeSubtree(dst, src *segment) {
	dst.takeCounts(src)
	for name, child := range src.children {
		if dst.collapsed && name[0] != '*' {
			name = idPattern
		}
		t.mergeSubtree(t.addChild(dst, name), child)
	}
	t.size--
}

// pruneRoutes folds the matching routes into OtherRoute.
func (t *RouteTable) pruneRoutes(s *segment, matches func(*routeCounts) bool) {
	for name, child := range s.children {
		if t.pruneRoutes(child, matches); child.counts != nil && matches(child.counts) {
			t.root.takeCounts(child)
		}
		if child.counts == nil && len(child.children) == 0 {
			delete(s.children, name)
			t.size--
		}
	}
}

func (t *RouteTable) forEachRoute(do func(name string, c *routeCounts)) {
	var visit func(s *segment, name, separator string)
	visit = func(s *segment, name, separator string) {
		if s.counts != nil {
			do(name, s.counts)
		}
		for word, child := range s.children {
			visit(child, name+separator+word, "/")
		}
	}
	for method, s := range t.root.children {
		visit(s, method+" /", "")
	}
	if t.root.counts != nil {
		do(OtherRoute, t.root.counts)
	}
}

// Advance ends a tick and drops routes idle for half an hour. A route with failures or a pre-release baseline may stay for a day.
func (t *RouteTable) Advance() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.tick, t.isPruned = t.tick+1, false
	t.forEachRoute(func(_ string, c *routeCounts) {
		if c.startTick(t.tick); t.tick >= t.watchEnd {
			c.comparison, t.site = Comparison{}, Comparison{}
		} else if now := &c.comparison.Now; now.Requests >= watchedRequests && c.comparison.HasRecovered(c.successStreak) {
			t.site.Now.Failed -= min(t.site.Now.Failed, now.Failed)
			now.Failed = 0 // otherwise one later failure would raise the warning again
		}
	})
	t.pruneRoutes(&t.root, func(c *routeCounts) bool {
		isNeeded := c.comparison.HalfHour.Requests > 0 || (len(c.failures) > 0 && time.Since(c.failures[0].Time) < 24*time.Hour)
		return c.sumHalfHour().Requests == 0 && (!isNeeded || t.size > maxSegments/2)
	})
}

// SetRelease starts a comparison if release is newer than the current one. A lower number means a rollback.
func (t *RouteTable) SetRelease(release uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if release == t.release {
		return
	}
	isRollback := release < t.release
	if t.release, t.watchEnd, t.site = release, t.tick+watchedTicks, (Comparison{}); isRollback {
		t.watchEnd = t.tick // the restored release needs no watching
	}
	t.forEachRoute(func(name string, c *routeCounts) {
		if isRollback { // the rejected release's failures must not count against the restored one or inflate the next baseline
			c.failureStreak -= min(c.failureStreak, c.comparison.Now.Failed)
			c.rolledBackFails, c.rolledBackTick = c.rolledBackFails+c.comparison.Now.Failed, t.tick
		}
		c.comparison = c.findBaseline(t.tick)
		if name != OtherRoute {
			t.site = t.site.Plus(c.comparison)
		}
	})
}

// ResetStreaks clears the failure streaks after a site-wide outage. Otherwise a rarely used route would look broken until its next request.
func (t *RouteTable) ResetStreaks() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.forEachRoute(func(_ string, c *routeCounts) { c.failureStreak = 0 })
}

// Report returns the named routes, or all if names is empty, followed by WholeSite.
func (t *RouteTable) Report(names []string) (routes []Route) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	t.forEachRoute(func(name string, c *routeCounts) {
		if len(names) == 0 || slices.Contains(names, name) {
			routes = append(routes, c.buildReport(name, t.release, now))
		}
	})
	return append(routes, Route{Name: WholeSite, Release: t.release, Comparison: t.site, Time: now})
}

// ListComparisons returns the comparisons by route name, including WholeSite, or nil if release is not the current one.
func (t *RouteTable) ListComparisons(release uint64) map[string]Comparison {
	t.mu.Lock()
	defer t.mu.Unlock()
	if release != t.release {
		return nil
	}
	all := map[string]Comparison{WholeSite: t.site}
	t.forEachRoute(func(name string, c *routeCounts) {
		if name != OtherRoute {
			all[name] = c.comparison
		}
	})
	return all
}

// ListUnhealthy returns a weight for each route that is failing or recently took longer than slow. If slow is 0, latency is ignored.
func (t *RouteTable) ListUnhealthy(slow time.Duration) map[string]uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	weights := make(map[string]uint64)
	t.forEachRoute(func(name string, c *routeCounts) {
		weight := c.current.Failed + c.previous.Failed + (c.current.Abandoned+c.previous.Abandoned)/4
		if c.sumHalfHour().Failed > 0 {
			weight += c.failureStreak + c.comparison.Now.Failed
		}
		if slow > 0 {
			weight += c.current.Durations.CountFrom(BucketOf(slow)) + c.previous.Durations.CountFrom(BucketOf(slow))
		}
		if weight > 0 && name != OtherRoute {
			weights[name] = weight
		}
	})
	return weights
}
