package rollout

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"meshnode/node/api"
)

// DefaultSettle is how long workers must stay up if no former release would go on. Programs that look for their database often end
// within seconds after they began to listen.
const DefaultSettle = 4 * time.Second

// awaitSettled waits until the shortestUptime worker of an app has been up for a while. A worker that fails meanwhile is the outcome.
func (w *watcher) awaitSettled(ctx context.Context, o Outcome) (Outcome, error) {
	workers, err := api.Ask(ctx, w.Client, api.OpWorkers, api.WorkersQuery{App: o.App})
	rest, left := w.Settle-shortestUptime(workers), w.Wait
	if err == nil && rest <= 0 {
		return o, nil
	}
	w.quiet, w.strict = true, true
	settling, cancel := context.WithTimeout(ctx, min(rest, left))
	defer cancel()
	var fault error
	err = WatchUntil(settling, api.Watch(settling, w.Client, api.OpProgress, api.ProgressQuery{Release: o.Release}, o.App),
		func(p api.Progress) bool {
			fault = w.findFault(ctx, o, p)
			return fault != nil
		})
	switch {
	case fault != nil:
		return o, fault
	case settling.Err() == nil || ctx.Err() != nil:
		return o, explainGivingUp(o.App, err)
	case w.SettleGiven && rest > left:
		return o, explainGivingUp(o.App, w.timeoutError())
	}
	return w.awaitOutcome(ctx, o)
}

// shortestUptime is for how long all workers have been up that are to stay.
func shortestUptime(workers []api.WorkerStatus) time.Duration {
	up := time.Duration(math.MaxInt64)
	for _, w := range workers {
		switch w.Status {
		case api.WorkerReady, api.WorkerStandby:
			if w.PID > 0 { // a static site has no process that could end
				up = min(up, time.Duration(w.Uptime*float64(time.Second)))
			}
		case "starting", "backoff":
			up = 0
		}
	}
	return up
}

// findNewFailure reports a worker of the release that has failed since the first call. Of a rollout the leader is the judgeNodes.
func (w *watcher) findNewFailure(ctx context.Context, o Outcome) error {
	now, err := api.Ask(ctx, w.Client, api.OpDescribe, api.None{}, o.App)
	if err != nil || now.App.Rollout.Open() && !now.App.Rollout.Held() {
		return nil //nolint:nilerr // without an answer nothing is known to have failed
	}
	w.known = cmp.Or(w.known, &now)
	for _, x := range now.Exits { // the latest first
		if x.Failed && x.Release == o.Release && !slices.Contains(w.known.Exits, x) {
			return fmt.Errorf("%s: its workers fail after they were ready (%s: %s); look with: meshnode logs %s",
				o.App, x.Node, x.Reason, api.Word(o.App))
		}
	}
	return nil
}
