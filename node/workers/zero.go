package workers

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"meshnode/node/portable/api"
	"meshnode/store"
	"meshnode/store/spec"
)

const zeroInterval = 2 * time.Second

// zeroClaims tracks for which apps this server asks the leader for the instance number 0.
type zeroClaims struct {
	apps spec.Selection
	wake chan struct{}

	mu    sync.Mutex // guards byApp
	byApp map[string]zeroClaim
}

type zeroClaim struct {
	startAt   time.Time     // when a worker was last about to start
	isDecided bool          // the leader has answered, or has failed to
	until     time.Duration // the end of the lease on the sinceBoot clock; 0 without one
}

// hasOneZero leaves out the apps that a new number would restart for nothing.
func hasOneZero(_ *spec.Cluster, app spec.App) bool {
	_, isOverridden := app.Env[cmp.Or(app.Process.InstanceVar, spec.DefaultInstanceVar)]
	return !isOverridden &&
		app.Step.IsZero() &&
		app.Service.IsZero() &&
		!app.IsFileServer()
}

// isOnlyServer reports whether no other server can have a worker 0, so that none has to wait for an election.
func (w *Workers) isOnlyServer() bool {
	return len(w.cluster.Store.Servers()) == 1 && len(w.cluster.Members()) <= 1
}

// isNumberKnown reports whether a worker of the app can start. If not, the leader's answer triggers another round.
func (w *Workers) isNumberKnown(app spec.App) bool {
	if !hasOneZero(nil, app) || app.Placement.IsSingle() || w.isOnlyServer() {
		w.plane.Supervisor.AllowZero(app.Name, true)
		return true
	}
	w.zero.mu.Lock()
	defer w.zero.mu.Unlock()
	claim := w.zero.byApp[app.Name]
	claim.startAt = time.Now()
	w.zero.byApp[app.Name] = claim
	if !claim.isDecided {
		select {
		case w.zero.wake <- struct{}{}:
		default:
		}
	}
	return claim.isDecided
}

func (w *Workers) claimZeroLoop(ctx context.Context) {
	for hadClaims := false; ctx.Err() == nil; {
		request, requestedAt := w.listZeroClaims(), sinceBoot()
		if len(request.Apps) > 0 || hadClaims { // an empty list gives everything back
			granted, err := w.requestZero(ctx, request)
			w.applyZeroGrants(request, granted, err == nil, requestedAt)
		}
		hadClaims = len(request.Apps) > 0
		select {
		case <-time.After(zeroInterval):
		case <-w.zero.wake:
		case <-ctx.Done():
		}
	}
}

// listZeroClaims lists the apps that run here or are about to. Singletons are among them, so that they keep their 0 when they are scaled.
func (w *Workers) listZeroClaims() api.ZeroRequest {
	w.zero.mu.Lock()
	defer w.zero.mu.Unlock()
	request, previous := api.ZeroRequest{Node: w.cluster.Node, Apps: make(map[string]bool)}, w.zero.byApp
	w.zero.byApp = make(map[string]zeroClaim)
	for _, name := range w.zero.apps.Filter(w.cluster.State(), hasOneZero) {
		claim := previous[name]
		if len(w.plane.Supervisor.StatusOf(name)) > 0 || time.Since(claim.startAt) < zeroInterval {
			w.zero.byApp[name], request.Apps[name] = claim, w.plane.Supervisor.HasZero(name)
		}
		delete(previous, name)
	}
	for name := range previous { // deleted, or no longer under the rule
		w.plane.Supervisor.AllowZero(name, true)
	}
	return request
}

func (w *Workers) requestZero(ctx context.Context, request api.ZeroRequest) (granted []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, renewTimeout)
	defer cancel()
	leaderID := w.cluster.Store.Status().LeaderID
	if leaderID == w.cluster.ID {
		return w.opts.GrantZero(request)
	}
	leader, isKnown := w.cluster.MemberByID(leaderID)
	if !isKnown {
		return nil, store.ErrNoLeader
	}
	return api.Ask(ctx, w.cluster.Client(leader), api.OpClaimZero, request)
}

func (w *Workers) applyZeroGrants(request api.ZeroRequest, granted []string, isAnswered bool, requestedAt time.Duration) {
	w.zero.mu.Lock()
	defer w.zero.mu.Unlock()
	for name, hasZero := range request.Apps {
		claim := w.zero.byApp[name]
		switch {
		case slices.Contains(granted, name):
			claim.until = requestedAt + api.ZeroLease
		case w.isOnlyServer():
			claim.until = requestedAt + api.ZeroLease
		case isAnswered:
			claim.until = 0
		case hasZero && (!claim.isDecided || w.isNeededForQuorum()): // the node has just restarted, or no other can get the number
			claim.until = requestedAt + api.ZeroLease
		}
		w.plane.Supervisor.AllowZero(name, sinceBoot() < claim.until || w.cluster.State().Apps.Get(name).Placement.IsSingle())
		if !claim.isDecided {
			w.plane.Supervisor.Poke()
		}
		claim.isDecided = true
		w.zero.byApp[name] = claim
	}
}
