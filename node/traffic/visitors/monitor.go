package visitors

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/node/traffic/address"
	"meshnode/node/traffic/nameserver"
	"meshnode/store/spec"
	"meshnode/store/tick"
)

const (
	// interval is the time between two rounds of probes and verdicts.
	interval = time.Second
	// browserTime is how long Chromium keeps an address, whatever its TTL (kMinimumTTLSeconds in its source).
	browserTime = time.Minute
	// cacheTime is how long after its verdict a server can still be in a browser's cache. The others learn of it within two rounds, and a
	// browser may ask a resolver at the end of the TTL.
	cacheTime = 3*interval + nameserver.TTL + browserTime
)

// Options configures New.
type Options struct {
	Cluster      *cluster.View
	MeasureReach func() address.Reach
	ListStopped  func() []string // the servers that have shut down in order
	IsFull       func() bool     // whether it has lately refused connections at its limit
	Keys         func() [][]byte // the first one signs
	RecordEvent  func(text string)
}

// Monitor keeps this server's verdict, and runs the name server.
type Monitor struct {
	opts       Options
	server     *nameserver.Server
	isStopping atomic.Bool
	current    atomic.Pointer[snapshot]
	wakeup     chan struct{}

	// Run owns these:
	judge  judge
	probed map[probeTarget]probeState
	asked  map[string]askedReport
}

// snapshot is the result of a round. It is never changed.
type snapshot struct {
	isJudged    bool // false before the first round
	report      api.VisitorReport
	reason      string    // why this server should get no visitors; "" if it should
	namedAt     time.Time // when DNS last named it, as far as it knows
	hasLostLink bool
	isIsolated  bool
	hasRelief   bool // DNS names other servers
	warnings    []api.Warning
}

// New returns a Monitor whose server gets visitors, until Run finds otherwise.
func New(o Options) *Monitor {
	m := &Monitor{opts: o, wakeup: make(chan struct{}, 1), probed: make(map[probeTarget]probeState), asked: make(map[string]askedReport)}
	m.server = nameserver.NewServer(o.Cluster.Node, o.Keys)
	m.current.Store(&snapshot{})
	return m
}

// Run blocks until ctx is done, which must be after the node has drained. hasVisitors is true if the node takes over from another process.
func (m *Monitor) Run(ctx context.Context, hasVisitors bool) {
	defer m.server.Close()
	if hasVisitors { // resolvers are already asking
		m.judge.wasWell = true
		m.publishZone(m.findName(), listHosts(m.opts.Cluster.Members()), &snapshot{}, time.Now())
	} else { // its ports for clients open at the same moment
		m.opts.Cluster.AwaitCurrent(ctx)
	}
	for {
		m.runRound(ctx)
		select {
		case <-ctx.Done():
			return
		case <-m.wakeup:
		case <-time.After(tick.Until(interval)):
		}
	}
}

// findName returns the name that this server answers for, or "".
func (m *Monitor) findName() string {
	if m.opts.Cluster.IsTemporary() {
		return ""
	}
	return m.opts.Cluster.State().Setting(spec.SettingDNS)
}

func (m *Monitor) runRound(ctx context.Context) {
	view, before, name := m.opts.Cluster, m.current.Load(), m.findName()
	var hosts []host
	if name != "" {
		hosts = listHosts(view.Members())
	}
	m.probePeers(ctx, name, hosts)
	now, state := time.Now(), view.State()
	next := &snapshot{isJudged: true, namedAt: before.namedAt, report: api.VisitorReport{Apps: sumVersions(state), Index: state.Index}}
	next.report.Heard, next.report.Silent = m.listHeard(now)
	hearsNoPeer, isUnprobed := len(next.report.Heard) == 0, now.Sub(m.server.LastProbed()) >= silenceTimeout
	f := m.gatherFacts(hearsNoPeer, now)
	var asked []api.VisitorReport
	if (len(m.probed) > 0 && (hearsNoPeer || isUnprobed)) ||
		(hearsNoPeer && f.toScore() > 0) {
		asked = m.askPeers(ctx, f.toScore())
	}
	f.isUnprobed = isUnprobed && len(m.probed) > 0
	f.hasLostLink = before.isJudged && isUnprobed && hasLostLink(view.Node, asked)
	next.report.Score, next.hasLostLink, next.isIsolated = f.toScore(), f.hasLostLink, f.isIsolated
	var others []uint32
	lags := false
	for _, r := range append(m.listProbedReports(now), asked...) {
		score, counts, isAhead := compareScore(next.report, r)
		if counts {
			others, lags = append(others, score), lags || isAhead
		}
		next.hasRelief = next.hasRelief || (r.Score < scoreLostLink && slices.Contains(r.Heard, view.Node)) // its own probes may be blocked
	}
	if lags {
		f.penalty++
	}
	wasWell := m.judge.wasWell
	next.reason = m.judge.decide(f, others, now)
	m.publishZone(name, hosts, next, now)
	m.current.Store(next)
	if wasWell {
		m.recordChange(before.reason, next.reason)
	}
}

func sumVersions(state *spec.Cluster) (sum uint32) {
	for app := range state.Apps.Pointers() {
		sum += uint32(app.Modified)
	}
	return sum
}

func (m *Monitor) gatherFacts(hearsNoPeer bool, now time.Time) facts {
	view := m.opts.Cluster
	f := facts{isStopping: m.isStopping.Load(), isDrained: view.State().IsDrained(view.Node), isOnProbation: m.judge.isOnProbation(now)}
	if len(view.Members()) < 2 && len(view.PermanentServers()) < 2 { // it has no other server to compare with
		return f
	}
	reach := m.opts.MeasureReach()
	f.isFull = m.opts.IsFull()
	if f.isFull {
		reach.Unserved++
	}
	f.penalty = reach.Penalty()
	// Of two servers, each has as much right to think that the other has died.
	isOutnumbered := !view.Store.Status().Quorum && m.countExpectedPeers() > 1
	f.isCutOff = isOutnumbered && len(m.probed) == 0 && reach.IsUseless
	f.isIsolated = isOutnumbered && len(m.probed) > 0 && hearsNoPeer
	return f
}

// countExpectedPeers counts the other permanent servers, except those that have stopped or left in order.
func (m *Monitor) countExpectedPeers() (count int) {
	view, stopped := m.opts.Cluster, m.opts.ListStopped()
	for _, s := range view.PermanentServers() {
		member, _ := view.MemberByID(s.ID) // one that gossip has not seen is expected
		if s.ID != view.ID && member.Status != mesh.Left && !slices.Contains(stopped, member.Name) {
			count++
		}
	}
	return count
}

func (m *Monitor) recordChange(before, reason string) {
	node := m.opts.Cluster.Node
	switch {
	case before == reason || reason == api.VisitorsStopping || reason == api.VisitorsDrained:
	case before == api.VisitorsDrained && reason == "": // these have events of their own
	case reason == "":
		m.opts.RecordEvent(node + " should get visitors again")
	case reason == api.VisitorsNoLink:
		m.opts.RecordEvent(node + " should get no visitors, because its public address does not answer")
	case reason == api.VisitorsFull:
		m.opts.RecordEvent(node + " should get no visitors, because it is at its limit on connections")
	default:
		m.opts.RecordEvent(node + " should get no visitors, because it cannot reach all apps or most servers")
	}
}

// Describe returns the verdict for the status.
func (m *Monitor) Describe() api.Visitors {
	s := m.current.Load()
	return api.Visitors{NoVisitors: s.reason, InDNS: time.Since(s.namedAt) < cacheTime}
}

// HasLostLink reports whether the other servers' probes show that this one is cut off from the public network.
func (m *Monitor) HasLostLink() bool { return m.current.Load().hasLostLink }

// Warnings returns the findings about the cluster's DNS name.
func (m *Monitor) Warnings() []api.Warning { return m.current.Load().warnings }

// CountQueries returns the name server's totals.
func (m *Monitor) CountQueries() nameserver.Counts { return m.server.Count() }

// LeaveDNS takes this server out of DNS for good, and waits until browsers have forgotten it. It does not wait if no other server takes
// the visitors.
func (m *Monitor) LeaveDNS() {
	m.isStopping.Store(true)
	select {
	case m.wakeup <- struct{}{}:
	default:
	}
	poll := time.NewTicker(interval / 10)
	defer poll.Stop()
	limit := time.After(cacheTime + confirmTime)
	for {
		s := m.current.Load()
		if time.Since(s.namedAt) >= cacheTime || (s.reason == api.VisitorsStopping && !s.hasRelief) {
			return
		}
		select {
		case <-poll.C:
		case <-limit:
			return
		}
	}
}

// PeerRoutes returns the API routes for peers.
func (m *Monitor) PeerRoutes() []api.Route {
	return []api.Route{api.OpVisitorReport.Handle(func(context.Context, api.Request, api.None) (api.VisitorReport, error) {
		s := m.current.Load()
		if !s.isJudged {
			return s.report, api.Errorf(api.CodeUnavailable, "ask again", "this server is still starting")
		}
		return s.report, nil
	})}
}
