package rollout

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/workers/reconcile"
)

// DefaultSettle is how long workers with no previous release must stay up. Apps that cannot reach their database often exit in seconds.
const DefaultSettle = 4 * time.Second

// awaitSettled waits until the app's youngest worker has been up for w.Settle. It fails if a worker fails in the meantime.
func (w *watcher) awaitSettled(ctx context.Context, o Outcome) (Outcome, error) {
	workers, err := api.Ask(ctx, w.Client, api.OpWorkers, api.WorkersQuery{App: o.App})
	rule := reconcile.UptimeRule{MinUptime: w.Settle, Counted: reconcile.ReadyAndComingWorkers}
	remaining := reconcile.JudgeUptime(rule, workers, nil).Remaining
	if err == nil && remaining == 0 {
		return o, nil
	}
	w.quiet, w.strict = true, true
	settleCtx, cancel := context.WithTimeout(ctx, min(remaining, w.Wait))
	defer cancel()
	var fault error
	err = WatchUntil(settleCtx, api.Watch(settleCtx, w.Client, api.OpProgress, api.ProgressQuery{Release: o.Release}, o.App),
		func(p api.Progress) bool {
			fault = w.findFault(ctx, o, p)
			return fault != nil
		})
	switch {
	case fault != nil:
		return o, fault
	case settleCtx.Err() == nil || ctx.Err() != nil:
		return o, wrapWaitError(o.App, err)
	case w.SettleGiven && remaining > w.Wait:
		return o, wrapWaitError(o.App, w.timeoutError())
	}
	return w.awaitOutcome(ctx, o)
}

// findNewFailure fails if a worker has failed since the first call. The leader handles rollouts in progress (Open) unless paused (Held).
func (w *watcher) findNewFailure(ctx context.Context, o Outcome) error {
	desc, err := api.Ask(ctx, w.Client, api.OpDescribe, api.None{}, o.App)
	if err != nil || (desc.App.Rollout.Open() && !desc.App.Rollout.Held()) {
		return nil //nolint:nilerr // without an answer nothing is known to have failed
	}
	w.baseline = cmp.Or(w.baseline, &desc)
	rule := reconcile.UptimeRule{Release: o.Release, Baseline: w.baseline.Exits}
	crash := reconcile.JudgeUptime(rule, nil, desc.Exits).Crash
	if crash == nil {
		return nil
	}
	return fmt.Errorf("%s: its workers fail after they were ready (%s: %s); look with: meshnode logs %s",
		o.App, crash.Node, crash.Reason, api.ShellQuote(o.App))
}
