package rollout

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"meshnode/cmd/meshnode/connect"
	"meshnode/node/portable/api"
)

// maxOutage is how long a watch tolerates an unresponsive node. The change itself continues without that node.
const maxOutage = 10 * time.Second

// watcher waits for a change to finish and reports its progress.
type watcher struct {
	*Runner
	deadline *time.Timer
	quiet    bool              // do not print progress again
	strict   bool              // any worker failure ends the wait
	baseline *api.Description  // the app's state at the first strict check
	shown    map[string]string // printed lines, by node and by node+line, so that a crash loop prints once
}

func (w *watcher) startTimer(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	w.shown = map[string]string{}
	w.deadline = time.AfterFunc(max(w.Wait+w.grace, w.MinWait), func() { cancel(w.timeoutError()) })
	return ctx, func() {
		w.deadline.Stop()
		cancel(nil)
	}
}

// WithTimeLimit returns a context that ends after Wait, for WatchUntil.
func (r *Runner) WithTimeLimit(ctx context.Context) (context.Context, func()) {
	return (&watcher{Runner: r}).startTimer(ctx)
}

func (w *watcher) resetTimer() { w.deadline.Reset(max(w.Wait+w.grace, w.MinWait)) }

func (w *watcher) timeoutError() error { return &GaveUpError{"not done after " + w.Wait.String()} }

// WatchUntil consumes updates until isDone returns true. Otherwise it returns the reason for giving up.
func WatchUntil[T any](ctx context.Context, updates iter.Seq2[T, error], isDone func(T) bool) error {
	var failingSince time.Time // start of the outage; set after the first error, so there is always a retry
	for update, err := range updates {
		switch {
		case err == nil && isDone(update):
			return nil
		case err == nil:
			failingSince = time.Time{}
		case !api.IsFinal(err) && failingSince.IsZero():
			failingSince = time.Now()
		case api.IsFinal(err) || time.Since(failingSince) > maxOutage:
			return connect.UnwrapDialError(err)
		}
	}
	if cause := context.Cause(ctx); errors.As(cause, new(*GaveUpError)) {
		return cause
	}
	return &GaveUpError{"not waiting any longer"}
}

// GaveUpError reports that a wait timed out or was interrupted by the operator.
type GaveUpError struct{ reason string }

func (e *GaveUpError) Error() string { return e.reason }

func wrapWaitError(app string, err error) error {
	if errors.As(err, new(*GaveUpError)) {
		return fmt.Errorf("%s: %w, the change goes on; look with: meshnode describe %s", app, err, api.ShellQuote(app))
	}
	return fmt.Errorf("%s: the change is made, but its progress is unknown: %w", app, err)
}

func (w *watcher) awaitOutcome(ctx context.Context, o Outcome) (Outcome, error) {
	o, err := w.awaitNodes(ctx, o)
	if err != nil || o.Outcome == Held {
		return o, err
	}
	return outcomeFromNodes(o)
}

// awaitNodes waits until all nodes have finished a change, successfully or not, or until it pauses as a canary (Held).
func (w *watcher) awaitNodes(ctx context.Context, o Outcome) (Outcome, error) {
	query := api.ProgressQuery{Release: o.Release}
	if w.operation.AnyRelease {
		query.Release = 0
	}
	ctx, stop := w.startTimer(ctx)
	defer stop()
	var fault error
	o.Outcome = Failed
	err := WatchUntil(ctx, api.Watch(ctx, w.Client, api.OpProgress, query, o.App), func(p api.Progress) bool {
		if fault = w.findFault(ctx, o, p); fault != nil || p.Contradicts(w.goals[o.App]) {
			return fault != nil // the goal (started, stopped, deleted) may differ just because this server lags
		}
		if !w.quiet {
			w.reportNodeChanges(p)
			w.reportFiles(p)
		}
		if o.Nodes, o.Refused = p.Nodes, p.Refused; p.Held {
			o.Outcome = Held
		}
		return p.Held || p.Done
	})
	if err != nil {
		return o, wrapWaitError(o.App, err)
	}
	w.reportLogTail(o.App, o.Refused)
	return o, fault
}

// findFault returns an error if waiting is pointless: another command superseded this one, or a worker failed in strict mode.
func (w *watcher) findFault(ctx context.Context, o Outcome, p api.Progress) error {
	if p.Contradicts(w.goals[o.App]) && p.Since >= o.Index {
		return fmt.Errorf("%s: was %s meanwhile", o.App, strings.Replace(p.Goal, api.GoalStarted, "started again", 1))
	}
	if p.ReplacedBy != 0 {
		return fmt.Errorf("%s: release %d was replaced meanwhile by release %d; see: meshnode releases %s", o.App, o.Release, p.ReplacedBy,
			api.ShellQuote(o.App))
	}
	if !w.strict || (p.Done && p.LacksWorkers()) { // outcomeFromNodes reports workers that never become ready
		return nil
	}
	return w.findNewFailure(ctx, o)
}
