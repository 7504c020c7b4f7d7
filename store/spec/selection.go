package spec

import (
	"maps"
	"slices"
	"sync"
)

// Selection remembers which apps pass a test, and tests an app again only after it has changed. A loop that cares for
// a few apps so costs nothing for the others. The zero value is ready, and several goroutines may use it.
type Selection struct {
	mu    sync.Mutex // guards all below
	of    *Cluster
	apps  map[string]bool // at most MaxApps
	names []string
}

// In returns the sorted names of the apps of c that pass the test. The caller must not change them.
// The test is the same at each call. It may read an app and its history, but not App.Ran: that leaves Modified alone.
func (s *Selection) In(c *Cluster, test func(*Cluster, App) bool) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.of == nil {
		s.of, s.apps = &Cluster{}, make(map[string]bool)
	}
	differs := false
	for _, name := range c.ChangedApps(s.of) {
		app, exists := c.Apps.Lookup(name)
		passes := exists && test(c, app)
		differs = differs || passes != s.apps[name]
		if passes {
			s.apps[name] = true
		} else {
			delete(s.apps, name)
		}
	}
	if s.of = c; differs {
		s.names = slices.Sorted(maps.Keys(s.apps))
	}
	return s.names
}
