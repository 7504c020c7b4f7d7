package dataplane

import (
	"slices"
	"strings"
	"sync"
	"time"

	"meshnode/balancer"
	"meshnode/mesh"
	"meshnode/store/spec"
)

// A load record has room for the connections and the datagrams of every app, with letters of four bytes.
const (
	_ = uint(mesh.MaxApps - 2*spec.MaxApps)
	_ = uint(mesh.MaxAppName - 4*spec.MaxNameLetters - len("/udp"))
)

// Loads lists what the servers report to each other: the connections of each app that runs, and its datagrams under
// another name. Records come twenty times a second, so the list is made once for each configuration.
type Loads struct {
	plane *Plane

	mu    sync.Mutex // guards all below, and is held while reports reach the pickers
	of    *spec.Cluster
	list  []namedPicker         // sorted by name
	heard map[string][]heardApp // by peer, for each picker of the list
	own   []balancer.OwnReport  // for each picker of the list
	// The apps of the last record, which its readers share, and room for the next. Most records repeat the last one.
	local, next []mesh.AppLoad
}

// heardApp is what a peer has last said about an app.
type heardApp struct {
	name string // the record's own string: later records share it, and a string equals itself without a look at its bytes
	last balancer.LastReport
}

type namedPicker struct {
	name   string
	picker *balancer.Picker
}

func (n namedPicker) compare(o namedPicker) int { return strings.Compare(n.name, o.name) }

// reported returns the list for the present configuration. The caller holds the lock.
func (s *Loads) reported() []namedPicker {
	c := s.plane.cluster.State()
	if c == s.of {
		return s.list
	}
	if _, only := c.OnlyRollouts(s.of); only {
		s.of = c
		return s.list
	}
	list := make([]namedPicker, 0, len(s.list))
	for name, app := range c.Apps.All() {
		if app.Stopped {
			continue
		}
		list = append(list, namedPicker{name, s.plane.Balancer.Picker(name)})
		if all := slices.Concat(app.Listen, app.Learned); len(spec.Streams(all)) < len(all) {
			list = append(list, namedPicker{datagramsOf(name), s.plane.Balancer.Picker(datagramsOf(name))})
		}
	}
	slices.SortFunc(list, namedPicker.compare)
	for _, before := range s.list {
		if _, runs := slices.BinarySearchFunc(list, before, namedPicker.compare); !runs {
			for peer := range s.plane.cluster.Members() { // no later record corrects their last reports
				before.picker.Forget(peer)
			}
		}
	}
	s.of, s.list, s.heard, s.own = c, list, make(map[string][]heardApp), make([]balancer.OwnReport, len(list))
	return list
}

// forget makes the next record look the pickers up again.
func (s *Loads) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.of = nil
}

// Local returns the load of each app that has or awaits a worker here, sorted by name, and the highest accepted work
// per worker of any app. The caller must not change the list.
func (s *Loads) Local(now time.Time) (apps []mesh.AppLoad, accepted float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	apps = s.next[:0]
	for i, app := range s.reported() {
		r, work := s.own[i].Read(app.picker, now)
		accepted = max(accepted, work)
		if r.Ready > 0 || s.plane.Supervisor.Coming(app.name) {
			apps = append(apps, mesh.AppLoad{App: app.name, Ready: uint16(r.Ready), Hung: r.Hung, Coming: r.Ready == 0,
				Outstanding: uint32(r.Outstanding), Long: uint32(r.Long), Service: r.Service})
		}
	}
	if s.next = apps; !slices.Equal(apps, s.local) {
		s.local = slices.Clone(apps)
	}
	return s.local, accepted
}

// Reported returns the last result of Local. The caller must not change the list.
func (s *Loads) Reported() []mesh.AppLoad {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.local
}

// Heard takes in the load record of a peer. The peer does not serve apps that the record does not name.
func (s *Loads) Heard(peer string, l mesh.Load, at time.Time) {
	s.plane.routes.part(peer, l.Draining, l.ForwardedOut, time.Now())
	named := l.Apps
	if l.Draining { // its services stop last, and are better than none until then
		apps := s.plane.cluster.State().Apps
		gone := func(a mesh.AppLoad) bool { return a.Ready == 0 || !apps.Named(a.App).IsService() }
		named = slices.DeleteFunc(slices.Clone(named), gone)
		for i := range named {
			named[i].Hung = true
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	list := s.reported()
	last := s.heard[peer]
	if last == nil {
		last = make([]heardApp, len(list))
		s.heard[peer] = last
	}
	if !s.plane.Balancer.Heard(peer, at) {
		clear(last)
	}
	for i, app := range list {
		found := len(named) > 0 && last[i].name != "" && named[0].App == last[i].name
		if !found {
			for len(named) > 0 && named[0].App < app.name {
				named = named[1:]
			}
			found = len(named) > 0 && named[0].App == app.name
		}
		var r balancer.Report
		if found {
			a := named[0]
			named, last[i].name = named[1:], a.App
			r = balancer.Report{Ready: int(a.Ready), Hung: a.Hung, Coming: a.Coming,
				Outstanding: int(a.Outstanding), Long: int(a.Long), Service: a.Service}
		}
		last[i].last.Set(app.picker, peer, r, at)
	}
}

// Forget drops what a peer has reported: it has failed or left.
func (s *Loads) Forget(peer string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.plane.Balancer.Forget(peer)
	delete(s.heard, peer)
}

// Gone forgets that a peer was about to stop.
func (s *Loads) Gone(peer string) { s.plane.routes.part(peer, false, 0, time.Now()) }
