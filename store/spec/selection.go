package spec

import (
	"maps"
	"slices"
	"sync"
)

// Selection caches which apps match a predicate and re-tests only changed apps, so a loop over a few apps pays nothing for the rest. The
// zero value is ready to use, and it is safe for concurrent use.
type Selection struct {
	mu      sync.Mutex // guards all below
	last    *Cluster
	matched map[string]bool // at most MaxApps
	names   []string
}

// Filter returns the sorted names of the apps in c that pass test. The caller must not modify the result. test must be the same on every
// call. It may read an app and its history, but not App.Ran (a job's last run), because ChangedApps does not report changes to that field.
func (s *Selection) Filter(c *Cluster, test func(*Cluster, App) bool) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == nil {
		s.last, s.matched = &Cluster{}, make(map[string]bool)
	}
	changed := false
	for _, name := range c.ChangedApps(s.last) {
		app, exists := c.Apps.Lookup(name)
		passes := exists && test(c, app)
		changed = changed || passes != s.matched[name]
		if passes {
			s.matched[name] = true
		} else {
			delete(s.matched, name)
		}
	}
	if s.last = c; changed {
		s.names = slices.Sorted(maps.Keys(s.matched))
	}
	return s.names
}
