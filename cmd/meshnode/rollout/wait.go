package rollout

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"meshnode/cmd/meshnode/connect"
	"meshnode/node/api"
)

// maxSilence is how long the node may give no answer while a change is waited for. The change itself does not need it.
const maxSilence = 10 * time.Second

// watcher follows a change to its end and shows how it comes along.
type watcher struct {
	*Runner
	deadline *time.Timer
	quiet    bool              // the progress has been shown already
	strict   bool              // a worker that fails ends the wait
	known    *api.Description  // the app when strict was first heeded
	shown    map[string]string // by node: the last line shown; and by node and line, so that workers that crash again and again say so once
}

// startTimer returns a context that ends with the time limit. Even the shortest limit leaves time for one answer.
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

// resetTimer lets the time limit begin again: it holds for each app.
func (w *watcher) resetTimer() { w.deadline.Reset(max(w.Wait+w.grace, w.MinWait)) }

func (w *watcher) timeoutError() error { return &GaveUpError{"not done after " + w.Wait.String()} }

// WatchUntil reads a watch until an answer says that the change is over. Its error says why the command has given up.
func WatchUntil[T any](ctx context.Context, answers iter.Seq2[T, error], over func(T) bool) error {
	var failing time.Time // since when; a silent server takes long to fail once, and the next request may reach another
	for answer, err := range answers {
		switch {
		case err == nil && over(answer):
			return nil
		case err == nil:
			failing = time.Time{}
		case !api.IsFinal(err) && failing.IsZero():
			failing = time.Now()
		case api.IsFinal(err) || time.Since(failing) > maxSilence:
			return connect.PlainError(err)
		}
	}
	if late := context.Cause(ctx); errors.As(late, new(*GaveUpError)) {
		return late
	}
	return &GaveUpError{"not waiting any longer"}
}

// GaveUpError is the end of a wait that was given up, by the operator or by the time limit.
type GaveUpError struct{ why string }

func (e *GaveUpError) Error() string { return e.why }

// explainGivingUp is the error of an app whose change the command does not follow any more.
func explainGivingUp(app string, err error) error {
	if errors.As(err, new(*GaveUpError)) {
		return fmt.Errorf("%s: %w, the change goes on; look with: meshnode describe %s", app, err, api.Word(app))
	}
	return fmt.Errorf("%s: the change is made, but how far it is cannot be told: %w", app, err)
}

// awaitOutcome returns the outcome of the change that o names. The error says in words why it is not done.
func (w *watcher) awaitOutcome(ctx context.Context, o Outcome) (Outcome, error) {
	o, err := w.awaitNodes(ctx, o)
	if err != nil || o.Outcome == Held {
		return o, err
	}
	return judgeNodes(o)
}

// awaitNodes waits until the nodes are done with a change, whatever has come out, or it is held.
func (w *watcher) awaitNodes(ctx context.Context, o Outcome) (Outcome, error) {
	query := api.ProgressQuery{Release: o.Release}
	if w.operation.AnyRelease {
		query.Release = 0
	}
	ctx, end := w.startTimer(ctx)
	defer end()
	var fault error
	o.Outcome = Failed
	err := WatchUntil(ctx, api.Watch(ctx, w.Client, api.OpProgress, query, o.App), func(p api.Progress) bool {
		if fault = w.findFault(ctx, o, p); fault != nil || p.Contradicts(w.goals[o.App]) {
			return fault != nil // or this server has not heard of the change yet
		}
		if !w.quiet {
			w.noteProgress(p)
			w.noteFiles(p)
		}
		if o.Nodes, o.Refused = p.Nodes, p.Refused; p.Held {
			o.Outcome = Held
		}
		return p.Held || p.Done
	})
	if err != nil {
		return o, explainGivingUp(o.App, err)
	}
	w.noteTail(o.App, o.Refused)
	return o, fault
}

// findFault says why waiting is of no use: another command has overtaken this one, or a worker has failed that had to stay up.
func (w *watcher) findFault(ctx context.Context, o Outcome, p api.Progress) error {
	if p.Contradicts(w.goals[o.App]) && p.Since >= o.Index {
		return fmt.Errorf("%s: was %s meanwhile", o.App, strings.Replace(p.Goal, api.GoalStarted, "started again", 1))
	}
	if p.ReplacedBy != 0 {
		return fmt.Errorf("%s: release %d was replaced meanwhile by release %d; see: meshnode releases %s", o.App, o.Release, p.ReplacedBy,
			api.Word(o.App))
	}
	if !w.strict || p.Done && p.LacksWorkers() { // judgeNodes tells of workers that do not get ready
		return nil
	}
	return w.findNewFailure(ctx, o)
}
