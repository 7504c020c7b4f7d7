package deployment

import (
	"slices"
	"time"

	"meshnode/node/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// View is what the leader knows at one moment.
type View struct {
	Config  *spec.Cluster
	Servers []Server      // Servers are those that have not left.
	Now     time.Duration // Now is the time since this leader began.
}

// Server is one server in a View.
type Server struct {
	Name   string
	Zone   string
	Tags   map[string]string
	Down   time.Duration    // Down is for how long it has not lived; 0 while it lives.
	Report *api.LocalStatus // Report is its answer to Question; nil if it gave none.
}

// Memory holds the timers of one deployment. Losing it, as a new leader does, only makes them begin again.
type Memory struct {
	since   map[string]time.Duration
	crashes map[string]int // by app: the failed exits when its workers were first ready
}

// held returns for how long a condition has been true.
func (m *Memory) held(key string, condition bool, now time.Duration) time.Duration {
	if m.since == nil {
		m.since = make(map[string]time.Duration)
	}
	since, known := m.since[key]
	switch {
	case !condition:
		delete(m.since, key)
	case !known:
		m.since[key] = now
	default:
		return now - since
	}
	return 0
}

// Question is what Plan needs to know from the servers. Rollouts are judged by reconcile.Next.
func Question(d spec.Deployment, c *spec.Cluster) api.Scope {
	scope := api.Brief()
	for _, item := range d.Items {
		if item.State == spec.Running && !c.Apps.Named(item.App).Rollout.Open() {
			scope.Apps = append(scope.Apps, item.App)
			scope.Brief = scope.Brief && !settles(d, item)
		}
	}
	return scope
}

// Plan returns the next commands of an open deployment. Outcomes come first: an app begins only on the basis of recorded outcomes.
func Plan(d spec.Deployment, v View, m *Memory) (steps []fsm.Proceed) {
	passed := make(map[string]passage)
	for _, item := range d.Items {
		if item.State != spec.Running {
			continue
		}
		verdict := judge(d, item, v, m)
		if passed[item.App] = verdict.passage; verdict.action != "" {
			steps = append(steps, fsm.Proceed{Deployment: d.ID, Action: verdict.action, App: item.App, Nodes: verdict.nodes,
				Failure: verdict.failure})
		}
	}
	if len(steps) > 0 {
		// A failure takes all apps back, so it must not find the deployment closed by the others.
		slices.SortStableFunc(steps, func(a, b fsm.Proceed) int { return rank(a) - rank(b) })
		return steps
	}
	if item, ok := nextToBegin(d, passed); ok {
		return []fsm.Proceed{{Deployment: d.ID, Action: fsm.Begin, App: item.App, Nodes: turnsAtOnce(d, item, v)}}
	}
	return nil
}

// rank puts the outcomes of steps first, so that they are recorded whatever else fails, and failures next.
func rank(p fsm.Proceed) int {
	return slices.Index([]fsm.Action{fsm.EndRun, fsm.Fail, fsm.Demote, fsm.Finish}, p.Action)
}

// nextToBegin returns the first waiting app, if the apps before it are far enough.
func nextToBegin(d spec.Deployment, passed map[string]passage) (spec.Item, bool) {
	var unready, unfinished int
	var barrier, exclusive bool
	for _, item := range d.Items {
		switch {
		case item.State.Final(), item.State == spec.Waiting && item.Deferred && d.Hold > 0, passed[item.App] == held:
		case item.State == spec.Waiting:
			blocked := barrier || unfinished >= d.Parallel || item.Role.Runs() && unfinished > 0 || (exclusive || item.Exclusive) &&
				unready > 0
			return item, !blocked
		default:
			unfinished++
			barrier = barrier || item.Role.Runs()
			if passed[item.App] != ready {
				unready++
				exclusive = exclusive || item.Exclusive
			}
		}
	}
	return spec.Item{}, false
}

// turnsAtOnce lets all servers take a former release at once: it has served before, and the present one may fail at every request.
func turnsAtOnce(d spec.Deployment, item spec.Item, v View) (nodes []string) {
	if !d.Rollback || item.Want.ChangesOneByOne() {
		return nil
	}
	for _, s := range v.Servers {
		if s.Down == 0 && len(nodes) < spec.MaxTurns {
			nodes = append(nodes, s.Name)
		}
	}
	slices.Sort(nodes)
	return nodes
}
