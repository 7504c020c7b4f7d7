package deployment

import (
	"slices"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// View is the leader's snapshot of the cluster.
type View struct {
	Config  *spec.Cluster
	Servers []Server      // Servers excludes servers that have left.
	Now     time.Duration // Now is the time since this server became leader.
}

// Server is one server in a View.
type Server struct {
	Name   string
	Zone   string
	Tags   map[string]string
	Down   time.Duration    // Down is how long the server has been down; 0 while it is up.
	Report *api.LocalStatus // Report is the status requested with StatusScope; nil without a response.
}

// Tracker holds the timers of one deployment. It is lost when the leader changes, which only restarts the timers.
type Tracker struct {
	since map[string]time.Duration // by condition: when it became true
	exits map[string][]api.Exit    // by app: its exits at the time its workers first became ready
}

// trueFor returns how long the condition named by key has been continuously true.
func (t *Tracker) trueFor(key string, condition bool, now time.Duration) time.Duration {
	if t.since == nil {
		t.since = make(map[string]time.Duration)
	}
	since, known := t.since[key]
	switch {
	case !condition:
		delete(t.since, key)
	case !known:
		t.since[key] = now
	default:
		return now - since
	}
	return 0
}

// StatusScope returns the status that Plan needs from the servers. It omits apps in a rollout, which reconcile.Next evaluates. An app that
// must settle (stay up for a while) needs the full status, which includes worker exits.
func StatusScope(d spec.Deployment, c *spec.Cluster) api.Scope {
	scope := api.Brief()
	for _, item := range d.Items {
		if item.State == spec.Running && !c.Apps.Get(item.App).Rollout.Open() {
			scope.Apps = append(scope.Apps, item.App)
			scope.Brief = scope.Brief && !needsSettling(d, item)
		}
	}
	return scope
}

// Plan returns the next Raft commands for an open deployment. Pending outcomes are always recorded before another app begins.
func Plan(d spec.Deployment, v View, t *Tracker) (commands []fsm.Proceed) {
	phases := make(map[string]phase)
	for _, item := range d.Items {
		if item.State != spec.Running {
			continue
		}
		verdict := evaluateItem(d, item, v, t)
		if phases[item.App] = verdict.phase; verdict.action != "" {
			commands = append(commands, fsm.Proceed{Deployment: d.ID, Action: verdict.action, App: item.App, Nodes: verdict.nodes,
				Failure: verdict.failure})
		}
	}
	if len(commands) > 0 {
		// A failure rolls back all apps, so it must be applied before other outcomes close the deployment.
		slices.SortStableFunc(commands, func(a, b fsm.Proceed) int { return actionPriority(a) - actionPriority(b) })
		return commands
	}
	if item, ok := nextToBegin(d, phases); ok {
		return []fsm.Proceed{{Deployment: d.ID, Action: fsm.Begin, App: item.App, Nodes: rollbackServers(d, item, v)}}
	}
	return nil
}

// actionPriority records finished steps (run-once apps) first, even if an app fails. Demote turns a step into an ordinary app.
func actionPriority(p fsm.Proceed) int {
	return slices.Index([]fsm.Action{fsm.EndRun, fsm.Fail, fsm.Demote, fsm.Finish}, p.Action)
}

// nextToBegin returns the first waiting app and whether it may begin. A step runs alone. An exclusive app waits until earlier apps are
// ready, and later apps wait for it. Held and deferred apps are skipped while a canary awaits promotion (Hold > 0).
func nextToBegin(d spec.Deployment, phases map[string]phase) (spec.Item, bool) {
	var unready, unfinished int
	var stepRunning, exclusive bool
	for _, item := range d.Items {
		switch {
		case item.State.IsFinal(), item.State == spec.Waiting && item.Deferred && d.Hold > 0, phases[item.App] == phaseHeld:
		case item.State == spec.Waiting:
			blocked := stepRunning ||
				unfinished >= d.Parallel ||
				(item.Role.RunsStep() && unfinished > 0) ||
				((exclusive || item.Exclusive) &&
					unready > 0)
			return item, !blocked
		default:
			unfinished++
			stepRunning = stepRunning || item.Role.RunsStep()
			if phases[item.App] != phaseReady {
				unready++
				exclusive = exclusive || item.Exclusive
			}
		}
	}
	return spec.Item{}, false
}

// rollbackServers returns the servers that may roll back together instead of one by one, up to the rollout's limit of MaxTurns. The
// previous release is known to work, whereas the current one may be failing every request.
func rollbackServers(d spec.Deployment, item spec.Item, v View) (nodes []string) {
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
