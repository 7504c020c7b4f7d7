package balancer

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"meshnode/balancer/confine"
)

// In a large cluster a node follows the load of only a sample of an app's servers. A client that belongs to one of the others, by its
// cookie, session or address, must still get there. So a picker also knows the servers that the configuration gives workers of its app.

// A host may have no ready worker, as while it starts. A client's few retries must not all go to such hosts.
const (
	maxGuesses = 2               // refusals after which a client goes to a followed server
	emptyTime  = 2 * time.Second // for which a host that has refused is left out of the hash
)

// Host is a peer that should run an app.
type Host struct {
	Name    string
	Workers int
	Weight  float64 // see Node

	hash uint64
}

// Hosts is an immutable list that the pickers of many apps may share.
type Hosts struct {
	list      []Host // by name
	isSampled bool   // there are more than this node follows
}

// NewHosts takes ownership of the list. isSampled tells that this node follows only some of the app's servers.
func NewHosts(list []Host, isSampled bool) *Hosts {
	slices.SortFunc(list, func(a, b Host) int { return cmp.Compare(a.Name, b.Name) })
	for i := range list {
		list[i].hash = hashName(list[i].Name)
	}
	return &Hosts{list: list, isSampled: isSampled && len(list) > 0}
}

func (h *Hosts) all() []Host {
	if h == nil {
		return nil
	}
	return h.list
}

func (h *Hosts) count() int { return len(h.all()) }

func (h *Hosts) find(name string) (Host, bool) {
	i, isFound := slices.BinarySearchFunc(h.all(), name, func(host Host, name string) int { return cmp.Compare(host.Name, name) })
	if !isFound {
		return Host{}, false
	}
	return h.list[i], true
}

// SetHosts names the peers that should run the app. nil means that this node follows all members.
func (p *Picker) SetHosts(hosts *Hosts) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.peers.hosts = hosts
	maps.DeleteFunc(p.peers.standIns, func(name string, _ *peerApp) bool {
		_, isHost := hosts.find(name)
		return !isHost
	})
}

// findStandIn returns a target for a host, or nil if the host is followed. Then its own reports count.
func (v *view) findStandIn(host Host) *peerApp {
	s := v.peers
	followed := s.byName[host.Name]
	if followed != nil && followed.isFollowed {
		return nil
	}
	if s.standIns == nil {
		s.standIns = make(map[string]*peerApp)
	}
	p := s.standIns[host.Name]
	if p == nil {
		p = &peerApp{name: host.Name, hash: host.hash, hop: minHop, isStandIn: true}
		s.standIns[host.Name] = p
	}
	p.report.Ready, p.node.Weight, p.heard = host.Workers, host.Weight, true
	return p
}

// listServers returns the peers among which fatal requests are planned. All nodes must arrive at the same plan, whichever peers
// they follow and get reports of harm from.
func (c *confiner) listServers(v *view) (servers []confine.Server) {
	isFit := func(peer *peerApp) bool {
		return peer.heard && v.releaseRank(peer) == 0 && !slices.Contains(v.info.Tried, peer.name)
	}
	add := func(peer *peerApp) {
		server := newServer(peer.name, peer.report)
		host, _ := c.peers.hosts.find(peer.name)
		server.Slots = host.Workers
		servers = append(servers, server)
	}
	for _, peer := range c.peers.byName {
		if isFit(peer) {
			add(peer)
		}
	}
	for _, host := range c.peers.hosts.all() {
		peer := v.findStandIn(host)
		if peer != nil && isFit(peer) {
			add(peer)
		}
	}
	return servers
}

// findPeer returns the followed peer of that name, or else its stand-in.
func (s *peerSet) findPeer(name string) *peerApp {
	p := s.byName[name]
	if p != nil && p.isFollowed {
		return p
	}
	return s.standIns[name]
}

// noteMiss asks for a search if no followed server has a worker, while others might.
func (p *Picker) noteMiss(info *PickInfo) {
	if p.peers.hosts == nil ||
		!p.peers.hosts.isSampled ||
		info.LocalOnly ||
		p.hasTarget() {
		return
	}
	p.missedAt = info.Now
	select {
	case p.totals.targetMissed <- struct{}{}:
	default:
	}
}

func (p *Picker) hasTarget() bool { return len(p.ledger.order) > 0 || p.peers.count() > 0 }

// HasOtherTarget reports whether there is a ready worker here, or on another peer than the given one.
func (p *Picker) HasOtherTarget(peer string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for other := range p.peers.serving {
		if other.name != peer {
			return true
		}
	}
	return len(p.ledger.order) > 0
}

// TargetMissed receives when a picker's NeedsSearch may have become true.
func (b *Balancer) TargetMissed() <-chan struct{} { return b.totals.targetMissed }

// NeedsSearch reports whether clients have just found no worker among the servers that this node follows, which are not all of the app's.
func (p *Picker) NeedsSearch(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return now.Sub(p.missedAt) < ReadyTimeout && !p.hasTarget()
}

// unreachableAfter is how long a peer must be silent before its workers count as unreachable. A link is down after 150 ms, which a
// shortage of CPU on either side can cause.
const unreachableAfter = 5 * time.Second

// IsUnreachable reports whether this node knows of no worker, although it follows all servers of the app or is searching them.
func (p *Picker) IsUnreachable(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	hasLooked := p.peers.hosts == nil || !p.peers.hosts.isSampled || now.Sub(p.missedAt) < ReadyTimeout
	wasJustHeard := func(peer *peerApp) bool { return now.Sub(p.links.heardAt(peer.name)) < unreachableAfter }
	return hasLooked && !p.hasTarget() && !slices.ContainsFunc(p.peers.mute, wasJustHeard)
}

// ListServing returns the followed peers that have a ready worker.
func (p *Picker) ListServing() (names []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for peer := range p.peers.serving {
		names = append(names, peer.name)
	}
	return names
}
