package rollout

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"meshnode/node/portable/api"
)

// DefaultSettle is how long workers with no previous release must stay up. Apps that cannot reach their database often exit in seconds.
const DefaultSettle = 4 * time.Second

// awaitSettled waits until the app's youngest worker has been up for w.Settle. It fails if a worker fails in the meantime.
func (w *watcher) awaitSettled(ctx context.Context, o Outcome) (Outcome, error) {
	workers, err := api.Ask(ctx, w.Client, api.OpWorkers, api.WorkersQuery{App: o.App})
	remaining, timeout := w.Settle-shortestUptime(workers), w.Wait
	if err == nil && remaining <= 0 {
		return o, nil
	}
	w.quiet, w.strict = true, true
	settleCtx, cancel := context.WithTimeout(ctx, min(remaining, timeout))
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
	case w.SettleGiven && remaining > timeout:
		return o, wrapWaitError(o.App, w.timeoutError())
	}
	return w.awaitOutcome(ctx, o)
}

func shortestUptime(workers []api.WorkerStatus) time.Duration {
	up := time.Duration(math.MaxInt64)
	for _, w := range workers {
		switch w.Status {
		case api.WorkerReady, api.WorkerStandby:
			if w.PID > 0 { // a static site has no process
				up = min(up, time.Duration(w.Uptime*float64(time.Second)))
			}
		case "starting", "backoff":
			up = 0
		}
	}
	return up
}

// findNewFailure fails if a worker has failed since the first call. The leader handles rollouts in progress (Open) unless paused (Held).
func (w *watcher) findNewFailure(ctx context.Context, o Outcome) error {
	desc, err := api.Ask(ctx, w.Client, api.OpDescribe, api.None{}, o.App)
	if err != nil || desc.App.Rollout.Open() && !desc.App.Rollout.Held() {
		return nil //nolint:nilerr // without an answer nothing is known to have failed
	}
	w.baseline = cmp.Or(w.baseline, &desc)
	for _, exit := range desc.Exits { // newest first
		if exit.Failed && exit.Release == o.Release && !slices.Contains(w.baseline.Exits, exit) {
			return fmt.Errorf("%s: its workers fail after they were ready (%s: %s); look with: meshnode logs %s",
				o.App, exit.Node, exit.Reason, api.ShellQuote(o.App))
		}
	}
	return nil
}
