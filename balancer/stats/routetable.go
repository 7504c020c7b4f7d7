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
	// maxSegments bounds a table, and so its routes. Only failures get the last tenth.
	maxSegments = 800
	maxDepth    = 8
	// With so many words, or so many with a hyphen, a place in a path holds values.
	maxWords, maxHyphenated = 32, 12
	// maxNamespaceWords is the same for the top level and the like, where words with fewer than minRequests make room.
	maxNamespaceWords, minRequests = 128, 3
)

// Request is one that has ended. The table keeps none of its slices.
type Request struct {
	Method, Path, ID    []byte
	Status              int
	Took                time.Duration
	Cause, Node, Worker string
	HadWorker           bool
	// Release is its worker's during a rollout, and else 0.
	Release uint64
}

// segment is a node of the tree. The methods are the children of the root.
type segment struct {
	children    map[string]*segment
	counts      *routeCounts // nil if no route ends here
	isNamespace bool
	holdsValues bool
}

// RouteTable counts the requests of one site on one server. The zero value is empty.
type RouteTable struct {
	mu       sync.Mutex // guards all below
	root     segment
	size     int
	step     int
	isPruned bool // in this step

	release  uint64
	watchEnd int // the step at which the comparison ends
	whole    Comparison
}

// Count counts a request.
func (t *RouteTable) Count(r *Request) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := cmp.Or(t.findRoute(r), &t.root)
	if s.counts == nil {
		s.counts = &routeCounts{}
	}
	streak := s.counts.failureStreak
	if s.counts.count(r); r.HadWorker {
		if r.Status >= 500 && r.Release > t.release {
			s.counts.ofRefused, s.counts.refusedStep, s.counts.failureStreak = s.counts.ofRefused+1, t.step, streak
		}
		t.compare(&s.counts.comparison, r)
		if s != &t.root {
			t.compare(&t.whole, r)
		}
	}
}

func (t *RouteTable) compare(c *Comparison, r *Request) {
	one := Outcomes{Requests: 1}
	if r.Status >= 500 {
		one.Failed = 1
	}
	switch {
	case r.Release > t.release || t.step >= t.watchEnd: // refused, not known, or no longer new
	case r.Release != 0 && r.Release < t.release:
		c.Beside = c.Beside.Plus(one)
	case r.Release != 0 || c.Now.Requests < watchedRequests:
		c.Now = c.Now.Plus(one)
	}
}

// findRoute returns nil for a request that counts as OtherRoute.
func (t *RouteTable) findRoute(r *Request) *segment {
	if r.Status >= 500 && isMalformed(r.Path) {
		return nil
	}
	if s := t.walk(r, false); s != nil && s.counts != nil {
		return s
	} else if !provesRoute(r) {
		return nil
	}
	if t.size >= maxSegments*9/10 && !t.isPruned {
		t.isPruned = true
		t.prune(&t.root, (*routeCounts).isRare)
	}
	if t.size+maxDepth+1 > maxSegments || t.size >= maxSegments*9/10 && r.Status < 500 {
		return nil
	}
	return t.walk(r, true)
}

// provesRoute leaves out a redirected GET, which a site with a login gives for any path.
func provesRoute(r *Request) bool {
	switch string(r.Method) {
	case "GET", "HEAD", "OPTIONS":
		return r.Status < 300 || r.Status == 304 || r.HadWorker && (r.Status >= 500 || r.Took >= OverdueTime)
	case "POST", "PUT", "PATCH", "DELETE", "QUERY":
		return r.Status < 400 || r.HadWorker && (r.Status >= 500 || r.Took >= OverdueTime)
	}
	return false
}

// walk follows a request's method and path through the tree, and may add what is missing.
func (t *RouteTable) walk(r *Request, adds bool) *segment {
	s := t.root.children[string(r.Method)]
	if s == nil && adds {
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
		if known := s.children[string(word)]; known != nil {
			s = known
			continue
		}
		switch pattern := s.findPattern(word, r); {
		case !adds:
			s = s.children[pattern]
		case pattern == "" && t.makeRoomForWord(s, r):
			s = t.addChild(s, string(word))
		default:
			s = t.addChild(s, cmp.Or(pattern, anyValue))
		}
	}
	return s
}

func (s *segment) findPattern(word []byte, r *Request) string {
	slugHyphens := 2
	if s.isNamespace || string(r.Method) != "GET" { // such as POST /create-checkout-session
		slugHyphens = 4
	}
	pattern := generalize(word, slugHyphens)
	if pattern == "" && s.holdsValues {
		return anyValue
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

// makeRoomForWord reports whether a segment takes one more word below it.
func (t *RouteTable) makeRoomForWord(s *segment, r *Request) bool {
	if s.isNamespace && len(s.children) < maxNamespaceWords {
		return true
	}
	var words []string
	hyphenated := 0
	for name, child := range s.children {
		if name != anyValue && name[0] != '*' && (!s.isNamespace || child.isRare()) {
			words, hyphenated = append(words, name), hyphenated+min(strings.Count(name, "-"), 1)
		}
	}
	if !s.isNamespace && len(words) < maxWords && (hyphenated < maxHyphenated || string(r.Method) != "GET") {
		return true
	}
	for _, word := range words {
		t.merge(t.addChild(s, anyValue), s.children[word])
		delete(s.children, word)
	}
	s.holdsValues = !s.isNamespace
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

func (s *segment) takeCounts(from *segment) {
	if s.counts == nil {
		s.counts = from.counts
	} else if from.counts != nil {
		s.counts.absorb(from.counts)
	}
	from.counts = nil
}

// merge moves a subtree into another one. The caller removes it from its parent.
func (t *RouteTable) merge(into, from *segment) {
	into.takeCounts(from)
	for name, child := range from.children {
		if into.holdsValues && name[0] != '*' {
			name = anyValue
		}
		t.merge(t.addChild(into, name), child)
	}
	t.size--
}

// prune moves the routes that match to OtherRoute.
func (t *RouteTable) prune(s *segment, matches func(*routeCounts) bool) {
	for name, child := range s.children {
		if t.prune(child, matches); child.counts != nil && matches(child.counts) {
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

// Advance ends a step, and forgets the routes that have had no request for half an hour. One with failures, or with figures of the
// former release, may stay for a day.
func (t *RouteTable) Advance() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.step, t.isPruned = t.step+1, false
	t.forEachRoute(func(_ string, c *routeCounts) {
		if c.advance(t.step); t.step >= t.watchEnd {
			c.comparison, t.whole = Comparison{}, Comparison{}
		} else if now := &c.comparison.Now; now.Requests >= watchedRequests && c.comparison.HasRecovered(c.successStreak) {
			t.whole.Now.Failed -= min(t.whole.Now.Failed, now.Failed)
			now.Failed = 0 // else a single later failure would bring the finding back
		}
	})
	t.prune(&t.root, func(c *routeCounts) bool {
		isNeeded := c.comparison.HalfHour.Requests > 0 || len(c.failures) > 0 && time.Since(c.failures[0].Time) < 24*time.Hour
		return c.sumHalfHour().Requests == 0 && (!isNeeded || t.size > maxSegments/2)
	})
}

// FollowRelease begins a comparison if the release is new.
func (t *RouteTable) FollowRelease(release uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if release == t.release {
		return
	}
	isRefused := release < t.release
	if t.release, t.watchEnd, t.whole = release, t.step+watchedSteps, (Comparison{}); isRefused {
		t.watchEnd = t.step // the release that is kept is not new
	}
	t.forEachRoute(func(name string, c *routeCounts) {
		if isRefused { // its failures neither count against the release that is kept, nor excuse the next attempt
			c.failureStreak -= min(c.failureStreak, c.comparison.Now.Failed)
			c.ofRefused, c.refusedStep = c.ofRefused+c.comparison.Now.Failed, t.step
		}
		c.comparison = c.findBaseline(t.step)
		if name != OtherRoute {
			t.whole = t.whole.Plus(c.comparison)
		}
	})
}

// ForgetStreaks is for an outage of the whole site, after which a rare route would count as failing until its next request.
func (t *RouteTable) ForgetStreaks() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.forEachRoute(func(_ string, c *routeCounts) { c.failureStreak = 0 })
}

// Report returns the routes with these names, or all for none.
func (t *RouteTable) Report(names []string) (routes []Route) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	t.forEachRoute(func(name string, c *routeCounts) {
		if len(names) == 0 || slices.Contains(names, name) {
			routes = append(routes, c.report(name, t.release, now))
		}
	})
	return append(routes, Route{Name: WholeSite, Release: t.release, Comparison: t.whole, Time: now})
}

// ListComparisons returns those of a release by route, and that of WholeSite.
func (t *RouteTable) ListComparisons(release uint64) map[string]Comparison {
	t.mu.Lock()
	defer t.mu.Unlock()
	if release != t.release {
		return nil
	}
	all := map[string]Comparison{WholeSite: t.whole}
	t.forEachRoute(func(name string, c *routeCounts) {
		if name != OtherRoute {
			all[name] = c.comparison
		}
	})
	return all
}

// ListTroubled gives a weight to each route that fails, or whose recent requests have taken longer than slow, unless that is 0.
func (t *RouteTable) ListTroubled(slow time.Duration) map[string]uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	weights := make(map[string]uint64)
	t.forEachRoute(func(name string, c *routeCounts) {
		weight := c.current.Failed + c.previous.Failed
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
