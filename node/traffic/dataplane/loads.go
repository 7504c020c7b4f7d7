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

// Compile-time check: a load record must fit a TCP and a UDP entry for every app, even with four-byte characters in all names.
const (
	_ = uint(mesh.MaxApps - 2*spec.MaxApps)
	_ = uint(mesh.MaxAppName - 4*spec.MaxNameLength - len("/udp"))
)

// Loads builds this server's load records, and feeds the records of peers to the pickers (per-app balancers). Each running app has an
// entry, with a second one for UDP. Records arrive 20 times a second, so the picker list is cached per configuration.
type Loads struct {
	plane *Plane

	mu          sync.Mutex                  // guards the fields below; held while pickers are updated
	config      *spec.Cluster               // from which pickers was built
	pickers     []namedPicker               // sorted by name
	peerReports map[string][]peerReport     // by peer; parallel to pickers
	ownReports  []balancer.LocalReportCache // parallel to pickers
	// local is the last result of Local, shared with callers. The next is built in scratch, and copied only if it differs, which is rare.
	local, scratch []mesh.AppLoad
}

type peerReport struct {
	name string // shares memory with the name in later records, which makes comparing them fast
	last balancer.PeerReportCache

	hasWorkers bool // by the last record before an upgrade
}

type namedPicker struct {
	name   string
	picker *balancer.Picker
}

func (n namedPicker) compareName(other namedPicker) int { return strings.Compare(n.name, other.name) }

// currentPickers rebuilds the picker list if the configuration has changed. The caller holds s.mu.
func (s *Loads) currentPickers() []namedPicker {
	c := s.plane.cluster.State()
	if c == s.config {
		return s.pickers
	}
	if _, onlyRollouts := c.OnlyRollouts(s.config); onlyRollouts {
		s.config = c
		return s.pickers
	}
	list := make([]namedPicker, 0, len(s.pickers))
	for name, app := range c.Apps.All() {
		if app.Stopped {
			continue
		}
		list = append(list, namedPicker{name, s.plane.Balancer.Picker(name)})
		// An app with UDP addresses has a second picker.
		if all := slices.Concat(app.Listen, app.Learned); len(spec.Streams(all)) < len(all) {
			list = append(list, namedPicker{datagramsOf(name), s.plane.Balancer.Picker(datagramsOf(name))})
		}
	}
	slices.SortFunc(list, namedPicker.compareName)
	for _, old := range s.pickers {
		if _, running := slices.BinarySearchFunc(list, old, namedPicker.compareName); !running {
			for peer := range s.plane.cluster.Members() { // no later record would overwrite their last reports
				old.picker.Forget(peer)
			}
		}
	}
	s.config, s.pickers, s.peerReports, s.ownReports = c, list, make(map[string][]peerReport), make([]balancer.LocalReportCache, len(list))
	return list
}

func (s *Loads) invalidatePickers() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.config = nil
}

// Local returns the load of each app with a ready or starting (Coming) worker here, sorted by name; the caller must not change the list.
// accepted is the highest count of open short connections per local worker of any app, including connections forwarded to peers.
func (s *Loads) Local(now time.Time) (apps []mesh.AppLoad, accepted float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	apps = s.scratch[:0]
	var streams []mesh.AppLoad
	for i, app := range s.currentPickers() {
		r, work := s.ownReports[i].Read(app.picker, now)
		accepted = max(accepted, work)
		if r.Ready > 0 || s.plane.Supervisor.Coming(app.name) {
			// Outstanding and Long count short and long-lived connections; Service is the mean duration of a short one.
			apps = append(apps, mesh.AppLoad{App: app.name, Ready: uint16(r.Ready), Hung: r.Hung, Coming: r.Ready == 0,
				Outstanding: uint32(r.Outstanding), Long: uint32(r.Long), Service: r.Service})
		}
		if r.Ready > 0 && r.Streams.IsKnown {
			streams = append(streams, encodeStreams(app.name, r.Streams))
		}
	}
	apps = addStreamEntries(apps, streams)
	if s.scratch = apps; !slices.Equal(apps, s.local) {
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

// ApplyRecord applies a peer's load record. The peer does not serve apps that the record omits.
func (s *Loads) ApplyRecord(peer string, l mesh.Load, at time.Time) {
	// If the peer is about to stop, part makes local workers ask forwarded clients to reconnect.
	s.plane.routes.part(peer, l.Draining, l.ForwardedOut, time.Now())
	entries, isUpgrading := l.Apps, l.Draining && len(l.Apps) == 0 // a peer that stops lists its apps while they drain
	// Only a draining peer's services, such as databases, keep running. Marking them Hung makes them a last resort.
	if l.Draining {
		apps := s.plane.cluster.State().Apps
		isGone := func(a mesh.AppLoad) bool { return a.Ready == 0 || !apps.Get(a.App).IsService() }
		entries = slices.DeleteFunc(slices.Clone(entries), isGone)
		for i := range entries {
			entries[i].Hung = true
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	list := s.currentPickers()
	last := s.peerReports[peer]
	if last == nil {
		last = make([]peerReport, len(list))
		s.peerReports[peer] = last
	}
	if !s.plane.Balancer.MarkPeerSeen(peer, at) {
		for i := range last {
			last[i].last = balancer.PeerReportCache{}
		}
	}
	for i, app := range list {
		found := len(entries) > 0 && last[i].name != "" && entries[0].App == last[i].name
		if !found {
			for len(entries) > 0 && entries[0].App < app.name {
				entries = entries[1:]
			}
			found = len(entries) > 0 && entries[0].App == app.name
		}
		var r balancer.Report
		if found {
			a := entries[0]
			entries, last[i].name = entries[1:], a.App
			r = balancer.Report{Ready: int(a.Ready), Hung: a.Hung, Coming: a.Coming,
				Outstanding: int(a.Outstanding), Long: int(a.Long), Service: a.Service, Streams: findStreams(app.name, entries)}
		}
		last[i].hasWorkers = r.Ready > 0 || (isUpgrading && last[i].hasWorkers)
		r.IsUpgrading = isUpgrading && last[i].hasWorkers
		last[i].last.Set(app.picker, peer, r, at)
	}
}

// Forget drops the reports of a peer that has failed or left.
func (s *Loads) Forget(peer string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.plane.Balancer.Forget(peer)
	delete(s.peerReports, peer)
}

// Unfollow drops the reports of a live peer whose load this server no longer follows.
func (s *Loads) Unfollow(peer string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.plane.Balancer.Unfollow(peer)
	delete(s.peerReports, peer)
}

// ClearDraining forgets that a peer was about to stop.
func (s *Loads) ClearDraining(peer string) { s.plane.routes.part(peer, false, 0, time.Now()) }
