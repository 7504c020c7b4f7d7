package dataplane

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"meshnode/balancer"
	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

const (
	// searchInterval is how long a search follows each batch of an app's servers. A stream to the farthest server takes almost that long.
	searchInterval = time.Second
	// slowSearchInterval applies after a round over all servers, because the app may be down for good, and each step costs handshakes.
	slowSearchInterval = 4 * time.Second
)

// hostTracker works out from the configuration which servers run each app. It has the mesh follow a sample of them, and tells the app's
// picker of all. It does nothing while the cluster is so small that all members are followed.
type hostTracker struct {
	plane   *Plane
	changed chan struct{}

	// These belong to run.
	isActive   bool
	searchStep int
	vainSteps  int                 // since the search began
	searches   map[string][]string // by picker: the servers that a search has found; empty while it goes on
}

// UpdateHosts must be called when the members have changed.
func (p *Plane) UpdateHosts() {
	select {
	case p.hosts.changed <- struct{}{}:
	default:
	}
}

func (t *hostTracker) run(ctx context.Context) {
	configs := t.plane.cluster.Store.Watch(ctx)
	t.searchStep = rand.N(1 << 16) // or all nodes would ask the same servers at once
	var nextStep <-chan time.Time
	for {
		missed := t.plane.Balancer.TargetMissed()
		if nextStep != nil {
			missed = nil
		}
		select {
		case <-ctx.Done():
			return
		case <-configs:
		case <-t.changed:
		case <-missed:
			nextStep = time.After(searchInterval)
		case <-nextStep:
			nextStep = nil
			t.searchStep++
			t.vainSteps++
		}
		switch isSearching := t.update(); {
		case !isSearching:
			t.vainSteps = 0
		case nextStep == nil:
			nextStep = time.After(t.findSearchInterval())
		}
	}
}

func (t *hostTracker) findSearchInterval() time.Duration {
	if t.vainSteps*t.plane.cluster.Gossip.SampleSize() > len(t.plane.cluster.Members()) {
		return slowSearchInterval
	}
	return searchInterval
}

// hostSet is the result for one app, or for all that run the same number of workers everywhere.
type hostSet struct {
	names []string
	hosts *balancer.Hosts
}

// update reports whether a search goes on.
func (t *hostTracker) update() (isSearching bool) {
	view := t.plane.cluster
	state, peers := view.State(), view.LivePeers()
	isLarge := view.Gossip != nil && len(peers) > view.Gossip.SampleSize()
	if !isLarge && !t.isActive {
		return false
	}
	t.isActive = isLarge
	slices.SortFunc(peers, func(a, b mesh.Member) int { return strings.Compare(a.Name, b.Name) })
	groups, everywhere, searches := make(groupSet), make(map[int]hostSet), make(map[string][]string)
	for app := range state.Apps.Pointers() {
		var set hostSet
		if isLarge && !app.Stopped && !app.Job() {
			set = t.findHosts(state, app, peers, everywhere, groups)
			groups.addCanary(app.Rollout, set.names)
		}
		t.plane.Balancer.Picker(app.Name).SetHosts(set.hosts)
		if set.hosts == nil {
			continue
		}
		batch, goesOn := t.search(app.Name, set.names, searches)
		groups.add(batch)
		isSearching = isSearching || goesOn
	}
	t.searches = searches
	view.Gossip.SetGroups(groups.list())
	return isSearching
}

// findHosts adds the app's servers to groups. everywhere caches the result for apps without a placement, by their number of workers.
func (t *hostTracker) findHosts(state *spec.Cluster, app *spec.App, peers []mesh.Member, everywhere map[int]hostSet,
	groups groupSet) hostSet {
	isEverywhere := app.Placement.IsZero() && len(app.Placed) == 0 && !app.NeedsPermanentServer()
	set, isCached := everywhere[app.Workers]
	if isEverywhere && isCached {
		return set
	}
	set = hostSet{}
	var list []balancer.Host
	for _, peer := range peers {
		workers := countExpectedWorkers(state, app, peer)
		if workers == 0 {
			continue
		}
		set.names = append(set.names, peer.Name)
		if peer.Status == mesh.Alive { // a suspect is followed, and silent
			list = append(list, balancer.Host{Name: peer.Name, Workers: workers, Weight: peer.Weight})
		}
	}
	set.hosts = balancer.NewHosts(list, len(set.names) > t.plane.cluster.Gossip.SampleSize())
	groups.add(set.names)
	if isEverywhere {
		everywhere[app.Workers] = set
	}
	return set
}

// countExpectedWorkers returns how many workers of an app the configuration gives a member.
func countExpectedWorkers(state *spec.Cluster, app *spec.App, m mesh.Member) int {
	switch {
	case app.IsDatabase() && slices.Contains(app.Placement.Nodes, m.Name):
		return 1
	case len(app.Placed) > 0:
		return app.Placed[m.Name]
	case m.NoWorkers, state.IsDrained(m.Name), !cluster.CanRun(*app, m):
		return 0
	case app.Placement.Total > 0: // not assigned yet, so its workers stay where they are
		return 1
	case app.Workers == 0:
		return max(m.Cores, 1)
	}
	return app.Workers
}

// search returns the further servers to follow for an app whose sample has no worker, as when only a primary serves. These are the next
// batch while clients wait, and afterwards the ones that were found. It records the app's state in searches.
func (t *hostTracker) search(app string, hosts []string, searches map[string][]string) (batch []string, goesOn bool) {
	picker := t.plane.Balancer.Picker(app)
	if len(hosts) > 0 && picker.NeedsSearch(time.Now()) {
		searches[app] = nil
		batches := slices.Collect(slices.Chunk(hosts, t.plane.cluster.Gossip.SampleSize()))
		return batches[t.searchStep%len(batches)], true
	}
	found, hasSearched := t.searches[app]
	if hasSearched && len(found) == 0 {
		found = picker.ListServing()
		slices.Sort(found)
	}
	if len(found) > 0 {
		searches[app] = found
	}
	return found, false
}

// groupSet holds distinct lists of servers.
type groupSet map[string][]string

func (g groupSet) add(names []string) {
	if len(names) > 0 {
		g[strings.Join(names, " ")] = names
	}
}

// addCanary adds the servers of each release, because a client stays with its own.
func (g groupSet) addCanary(rollout spec.Rollout, hosts []string) {
	if !rollout.HasCanary() {
		return
	}
	runsCanary := func(name string) bool { return slices.Contains(rollout.Nodes, name) }
	g.add(slices.DeleteFunc(slices.Clone(hosts), runsCanary))
	g.add(slices.DeleteFunc(slices.Clone(hosts), func(name string) bool { return !runsCanary(name) }))
}

func (g groupSet) list() (groups [][]string) {
	for _, key := range slices.Sorted(maps.Keys(g)) {
		groups = append(groups, g[key])
	}
	return groups
}

// ListUnreachable returns the apps with clients of which this server reaches no worker.
func (p *Plane) ListUnreachable(scope api.Scope) (apps []string) {
	now := time.Now()
	for name, app := range scope.Select(p.cluster.State()) {
		addrs := slices.Concat(app.Listen, app.Learned)
		pickerName := name
		if len(spec.Streams(addrs))+len(app.Web.Hosts)+len(app.Web.Paths) == 0 {
			pickerName = datagramsOf(name) // there is none for an app without addresses
		}
		picker := p.Balancer.Lookup(pickerName)
		if picker != nil &&
			!app.Stopped &&
			!app.Job() &&
			picker.IsUnreachable(now) {
			apps = append(apps, name)
		}
	}
	return apps
}
