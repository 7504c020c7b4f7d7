package cli

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"meshnode/cmd/meshnode/layout"
	"meshnode/node/api"
)

// patience is how long the node may give no answer while a change is waited for. The change itself does not need it.
const patience = 10 * time.Second

// waiter follows a change to its end and shows how it comes along.
type waiter struct {
	r        *report
	deadline *time.Timer
	quiet    bool              // the progress has been shown already
	strict   bool              // a worker that fails ends the wait
	known    *api.Description  // the app when strict was first heeded
	shown    map[string]string // by node: the last line shown; and by node and line, so that workers that crash again and again say so once
}

func (r *report) newWaiter() *waiter { return &waiter{r: r} }

// begin returns a context that ends with the time limit. Even the shortest limit leaves time for one answer.
func (w *waiter) begin(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	w.shown = map[string]string{}
	w.deadline = time.AfterFunc(max(w.r.wait+w.r.grace, w.r.console.poll), func() { cancel(w.late()) })
	return ctx, func() {
		w.deadline.Stop()
		cancel(nil)
	}
}

// renew lets the time limit begin again: it holds for each app.
func (w *waiter) renew() { w.deadline.Reset(max(w.r.wait+w.r.grace, w.r.console.poll)) }

func (w *waiter) late() error { return &leftError{"not done after " + w.r.wait.String()} }

// until reads a watch until an answer says that the change is over. Its error says why the command has given up.
func until[T any](ctx context.Context, answers iter.Seq2[T, error], over func(T) bool) error {
	var failing time.Time // since when; a silent server takes long to fail once, and the next request may reach another
	for answer, err := range answers {
		switch {
		case err == nil && over(answer):
			return nil
		case err == nil:
			failing = time.Time{}
		case !isFinal(err) && failing.IsZero():
			failing = time.Now()
		case isFinal(err) || time.Since(failing) > patience:
			return plainError(err)
		}
	}
	if late := context.Cause(ctx); errors.As(late, new(*leftError)) {
		return late
	}
	return &leftError{"not waiting any longer"}
}

// leftError is the end of a wait that was given up, by the operator or by the time limit.
type leftError struct{ why string }

func (e *leftError) Error() string { return e.why }

// givenUp is the error of an app whose change the command does not follow any more.
func givenUp(app string, err error) error {
	if errors.As(err, new(*leftError)) {
		return fmt.Errorf("%s: %w, the change goes on; look with: meshnode describe %s", app, err, api.Word(app))
	}
	return fmt.Errorf("%s: the change is made, but how far it is cannot be told: %w", app, err)
}

// finish returns the outcome of the change that o names. The error says in words why it is not done.
func (w *waiter) finish(ctx context.Context, o outcome) (outcome, error) {
	o, err := w.watch(ctx, o)
	if err != nil || o.Outcome == outcomeHeld {
		return o, err
	}
	return judge(o)
}

// watch waits until the nodes are done with a change, whatever has come out, or it is held.
func (w *waiter) watch(ctx context.Context, o outcome) (outcome, error) {
	query := api.ProgressQuery{Release: o.Release}
	if w.r.change.any {
		query.Release = 0
	}
	ctx, end := w.begin(ctx)
	defer end()
	var fault error
	o.Outcome = outcomeFailed
	err := until(ctx, api.Watch(ctx, w.r.client, api.OpProgress, query, o.App), func(p api.Progress) bool {
		if fault = w.fault(ctx, o, p); fault != nil || p.Contradicts(w.r.goals[o.App]) {
			return fault != nil // or this server has not heard of the change yet
		}
		if !w.quiet {
			w.show(p)
			w.showFiles(p)
		}
		if o.Nodes, o.Refused = p.Nodes, p.Refused; p.Held {
			o.Outcome = outcomeHeld
		}
		return p.Held || p.Done
	})
	if err != nil {
		return o, givenUp(o.App, err)
	}
	w.r.showTail(o.App, o.Refused)
	return o, fault
}

// fault says why waiting is of no use: another command has overtaken this one, or a worker has failed that had to stay up.
func (w *waiter) fault(ctx context.Context, o outcome, p api.Progress) error {
	if p.Contradicts(w.r.goals[o.App]) && p.Since >= o.Index {
		return fmt.Errorf("%s: was %s meanwhile", o.App, strings.Replace(p.Goal, api.GoalStarted, "started again", 1))
	}
	if p.ReplacedBy != 0 {
		return fmt.Errorf("%s: release %d was replaced meanwhile by release %d; see: meshnode releases %s", o.App, o.Release, p.ReplacedBy,
			api.Word(o.App))
	}
	if !w.strict || p.Done && p.LacksWorkers() { // judge tells of workers that do not get ready
		return nil
	}
	return w.newFailure(ctx, o)
}

// isFinal reports whether asking again is of no use.
func isFinal(err error) bool {
	code := api.CodeOf(err)
	return code != "" && code != api.CodeUnavailable
}

// restartWait waits for something in the middle of which the node is replaced, and gives no answer for a moment.
type restartWait[T any] struct {
	op     api.Operation[api.None, T]
	over   func(T) bool
	limit  time.Duration
	goesOn string // what becomes of it when the operator does not wait
}

func (w restartWait[T]) run(ctx context.Context, client *api.Client) (out T, err error) {
	bounded, cancel := context.WithTimeout(ctx, w.limit)
	defer cancel()
	for out, err = range api.Watch(bounded, client, w.op, api.None{}) {
		if err == nil && w.over(out) || isFinal(err) {
			return out, err
		}
	}
	if ctx.Err() != nil {
		return out, fmt.Errorf("not waiting any longer, %s", w.goesOn)
	}
	return out, fmt.Errorf("not done after %s; look at the node's own output", w.limit)
}

// show prints a line for every node whose state has changed.
func (w *waiter) show(p api.Progress) {
	for _, n := range p.Nodes {
		if n.State == api.StateWaiting || n.State == api.StateDone && n.Want == 0 && w.shown[n.Node] == "" && !p.Done { // it may still be given a worker
			continue
		}
		line := progressLine(n)
		if p.Refused != nil {
			line = fmt.Sprintf("release %d, %s", p.Refused.Kept, line)
		}
		if again := n.Node + "\n" + line; w.shown[again] == "" {
			w.shown[n.Node], w.shown[again] = line, line
			w.r.console.say("%s on %s: %s", p.App, n.Node, line)
		}
	}
}

// showTail prints the last output of the worker that a release was refused for.
func (r *report) showTail(app string, of *api.Refusal) {
	if of != nil && len(of.Tail) > 0 { // one write, so that the lines of other apps do not come between
		r.console.say("%s: the last lines of its worker on %s:\n  %s", app, of.Node, strings.Join(of.Tail, "\n  "))
	}
}

func progressLine(n api.NodeProgress) string {
	ready := fmt.Sprintf("%d of %s ready", n.Ready, layout.Plural(n.Want, "worker"))
	switch {
	case n.State == api.StateFailed:
		return "failed: " + orUnknown(n.Error)
	case n.State == api.StateWaiting:
		return "waits for its turn"
	case n.State == api.StateDone && n.Want == 0:
		return "done, no worker runs"
	case n.State == api.StateDone && n.Waits > 0 && n.Ready == 0:
		return "done, it runs " + n.Note
	case n.State == api.StateDone && n.Ended > 0 && n.Ready == 0:
		return "done, it has run: " + n.Note
	case n.State == api.StateDone:
		return "done, " + ready
	case n.Want == 0:
		return "its workers finish their connections and stop"
	case n.Error != "":
		return ready + ", trying again: " + n.Error
	default:
		return ready
	}
}

func orUnknown(reason string) string {
	if reason == "" {
		return "no reason is known; look with: meshnode logs"
	}
	return reason
}

// judge tells from the nodes' last states what came out.
func judge(o outcome) (outcome, error) {
	var reasons []string // each said once, behind the nodes it holds for
	nodes := make(map[string][]string)
	kept := uint64(0)
	for _, n := range o.Nodes {
		if n.State != api.StateFailed {
			continue
		}
		why := orUnknown(n.Error)
		if nodes[why] == nil {
			reasons = append(reasons, why)
		}
		nodes[why] = append(nodes[why], n.Node)
		if n.Release != 0 && n.Release != o.Release {
			kept = n.Release
		}
	}
	for i, why := range reasons {
		reasons[i] = strings.Join(nodes[why], ", ") + ": " + why
	}
	switch {
	case o.Refused != nil:
		return refused(o, reasons)
	case len(reasons) == 0:
		o.Outcome = outcomeDone
		return o, nil
	case kept != 0:
		o.Outcome = outcomeRolledBack
		return o, fmt.Errorf("%s: release %d is refused, release %d goes on (%s)", o.App, o.Release, kept, strings.Join(reasons, "; "))
	default:
		o.Outcome = outcomeFailed
		return o, errors.New(o.App + ": does not run (" + strings.Join(reasons, "; ") + "); look with: meshnode logs " + api.Word(o.App))
	}
}

// refused is the outcome of a release that was rolled back everywhere; failing says where that did not work either.
func refused(o outcome, failing []string) (outcome, error) {
	o.Outcome = outcomeRolledBack
	why := o.Refused.Reason
	if o.Refused.Node != "" {
		why = o.Refused.Node + ": " + why
	}
	text := fmt.Sprintf("%s: release %d is refused, release %d goes on everywhere (%s)", o.App, o.Refused.Release, o.Refused.Kept, why)
	if len(failing) > 0 {
		text = fmt.Sprintf("%s: release %d is refused (%s), and release %d does not start again (%s); it is tried until it does, look with: meshnode describe %s",
			o.App, o.Refused.Release, why, o.Refused.Kept, strings.Join(failing, "; "), api.Word(o.App))
	}
	return o, errors.New(text)
}

// hasRun is the result of a change after which workers have done their work and ended.
func hasRun(o outcome, ready, want, ended int, note string) string {
	if ready == 0 && ended == 1 {
		return fmt.Sprintf("%s: release %d has run: %s", o.App, o.Release, note)
	}
	if ready == 0 {
		return fmt.Sprintf("%s: release %d has run, with %s: the last %s", o.App, o.Release, layout.Plural(ended, "worker"), note)
	}
	return fmt.Sprintf("%s: release %d runs, %d of %s ready; %d ended by themselves: the last %s", o.App, o.Release, ready,
		layout.Plural(want, "worker"), ended, note)
}

// running is the result of a change after which the app runs.
func running(o outcome) string {
	ready, want, nodes, ended, waits, note := 0, 0, 0, 0, 0, ""
	for _, n := range o.Nodes {
		ready += n.Ready
		want += n.Want
		waits += n.Waits
		if ended += n.Ended; n.Ended > 0 {
			note = n.Note
		}
		if n.Want > 0 {
			nodes++
		}
	}
	if want == 0 {
		return fmt.Sprintf("%s: release %d, no workers are wanted", o.App, o.Release)
	}
	if waits > 0 && waits == ended && ready == 0 {
		return fmt.Sprintf("%s: release %d is there; it runs %s", o.App, o.Release, note)
	}
	if ended > 0 {
		return hasRun(o, ready, want, ended, note)
	}
	return fmt.Sprintf("%s: release %d runs, %d of %s ready on %s", o.App, o.Release, ready, layout.Plural(want, "worker"),
		layout.Plural(nodes, "node"))
}
