package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"
	"time"

	"meshnode/node/api"
	"meshnode/store/spec"
)

// The apps of a file are committed in the file's order, and reported in that order. Their rollouts overlap where they
// run already. An app that starts may need the apps before it, so it waits until they are ready.

// How many apps change at a time. Each of them has an extra worker for a moment, and a connection to the node.
const (
	defaultParallel = 10
	maxParallel     = 64
)

func (f *changeFlags) setParallel(word string) error {
	n, err := strconv.Atoi(word)
	if err != nil || n < 1 {
		return fmt.Errorf("%q is no number of apps; give 1 or more", word)
	}
	f.parallel = min(n, maxParallel)
	return nil
}

// isIndependent reports whether an app may change while others do: it neither starts nor moves to other ports, which
// another app may have to give up first.
func isIndependent(old, app spec.App) bool {
	return app.Stopped || old.Name != "" && !old.Stopped && slices.Equal(old.Listen, app.Listen) && !mayRefuseClients(old)
}

// mayRefuseClients reports whether an app may hold a port by itself, which is closed while its worker is replaced. A
// later app that connects at its start would fail then. At a port that the node holds, clients wait instead.
func mayRefuseClients(app spec.App) bool {
	return app.Alone() && len(app.Listen)+len(app.Learned) == 0 && !app.Process.Fork && !app.Job()
}

// milestone is a point that the change of an app passes.
type milestone struct {
	passed chan struct{}
	pass   func() // may be called again
}

func newMilestone() milestone {
	passed := make(chan struct{})
	return milestone{passed, sync.OnceFunc(func() { close(passed) })}
}

// turn is the change of one app. It passes every milestone, also when it fails.
type turn struct {
	app              string
	step             bool // see change
	committed, ready milestone
	reported         milestone
}

// batch is one run of a verb over its apps.
type batch struct {
	flags   *changeFlags
	console *console
	client  *api.Client
	change  change

	mu         sync.Mutex // guards all below
	outcomes   []outcome
	code       int
	failedStep string
	fatal      error // no further app begins
}

// run changes the apps and reports on each. It goes on after a failure: the operator wants to see all of it. Only what
// follows a step that failed is left as it is.
func (f *changeFlags) run(ctx context.Context, c *console, client *api.Client, names []string, ch change) error {
	b := &batch{flags: f, console: c.shared(), client: client, change: ch, outcomes: []outcome{}}
	b.run(ctx, names)
	if b.fatal != nil {
		return b.fatal
	}
	if f.json {
		if err := c.printJSON(b.outcomes); err != nil {
			return err
		}
	}
	if ctx.Err() != nil {
		b.code = max(b.code, exitFailed)
	}
	if b.code != exitDone {
		return quiet{code: b.code}
	}
	return nil
}

func (b *batch) run(ctx context.Context, names []string) {
	var work sync.WaitGroup
	defer work.Wait()
	places := make(chan struct{}, max(b.flags.parallel, 1))
	var turns []*turn
	for i, name := range names {
		t := &turn{app: name, committed: newMilestone(), ready: newMilestone(), reported: newMilestone(),
			step: b.change.step != nil && !b.flags.detach && i < len(names)-1 && b.change.step(name)}
		before := turns
		b.await(t, before)
		places <- struct{}{}
		b.mu.Lock()
		failedStep, fatal := b.failedStep, b.fatal
		b.mu.Unlock()
		if fatal != nil || i > 0 && ctx.Err() != nil {
			return
		}
		turns = append(turns, t)
		work.Go(func() {
			o, err := b.take(ctx, t, failedStep)
			<-places
			if i > 0 {
				<-before[i-1].reported.passed
			}
			b.report(ctx, t, o, err)
			t.committed.pass()
			t.ready.pass()
			t.reported.pass()
		})
	}
}

// await returns when the apps before a turn are far enough.
func (b *batch) await(t *turn, before []*turn) {
	if len(before) == 0 {
		return
	}
	switch last, independent := before[len(before)-1], b.change.independent; {
	case independent == nil || b.flags.parallel <= 1 || last.step || t.step:
		<-last.reported.passed
	case independent(last.app) && independent(t.app):
		<-last.committed.passed
	default:
		for _, other := range before {
			<-other.ready.passed
		}
	}
}

// take changes one app and, if it is a step, waits for its end.
func (b *batch) take(ctx context.Context, t *turn, failedStep string) (outcome, error) {
	if failedStep != "" {
		return outcome{App: t.app, Outcome: outcomeRefused, Nodes: []api.NodeProgress{}},
			fmt.Errorf("%s: left as it is, because %s has failed, which stands before it in the file", t.app, failedStep)
	}
	var limit time.Duration
	if t.step {
		limit = b.flags.stepTime(ctx, b.client, t.app)
	}
	o, err := b.flags.one(ctx, b.console, b.client, t, b.change)
	if err == nil && limit > 0 && o.Outcome == outcomeDone {
		return b.flags.end(ctx, b.console, b.client, o, limit)
	}
	return o, err
}

// report prints and records the outcome of a turn.
func (b *batch) report(ctx context.Context, t *turn, o outcome, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var dial *dialError
	switch {
	case b.fatal != nil:
	case errors.As(err, &dial):
		b.fatal = err
	case err != nil:
		b.console.printError(err)
		o.Error = err.Error()
		if o.Refused != nil {
			remind(ctx, b.console, b.client, t.app)
		}
		if t.step && b.failedStep == "" {
			b.failedStep = t.app
		}
	case !b.flags.json:
		b.fatal = b.console.print("%s", b.change.result(o))
	}
	b.outcomes, b.code = append(b.outcomes, o), max(b.code, o.exitCode())
}

// shared returns a console to which several goroutines may print.
func (c *console) shared() *console {
	shared, mu := *c, new(sync.Mutex)
	shared.out, shared.errs = lockedWriter{mu, c.out}, lockedWriter{mu, c.errs}
	return &shared
}

type lockedWriter struct {
	mu *sync.Mutex
	to io.Writer
}

// Write implements io.Writer.
func (w lockedWriter) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.to.Write(b)
}
