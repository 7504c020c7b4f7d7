package cli

import (
	"context"
	"errors"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/connect"
	"meshnode/cmd/meshnode/rollout"
	"meshnode/node/api"
)

// printer shows a change as it goes. It implements rollout.Observer.
type printer struct {
	*console
	wording
	json  bool
	table progressView
	// explainRefusal shows what a refused release has left behind.
	explainRefusal func(app string)
}

// wording is how a verb describes its results.
type wording struct {
	done      func(o rollout.Outcome) string // nil = the app runs
	unchanged string                         // what to do with an app that has not changed
}

// Note implements rollout.Observer.
func (p *printer) Note(text string) {
	p.table.erase()
	p.say("%s", text)
}

// Deployment implements rollout.Observer.
func (p *printer) Deployment(d api.Deployment) { p.table.show(d) }

// Outcome implements rollout.Observer.
func (p *printer) Outcome(o rollout.Outcome, failure error) error {
	p.table.erase()
	switch {
	case errors.As(failure, new(*connect.DialError)):
		return failure
	case failure != nil:
		if p.printError(failure); o.Refused != nil {
			p.explainRefusal(o.App)
		}
		return nil
	case p.json:
		return nil
	case o.Outcome == rollout.Unchanged && p.unchanged != "":
		return p.print("%s; %s", o.Text(), p.unchanged)
	case o.Outcome == rollout.Done && p.done != nil:
		return p.print("%s", p.done(o))
	}
	return p.print("%s", o.Text())
}

// newRunner returns a runner that prints to the console.
func (f *changeFlags) newRunner(ctx context.Context, c *console, client *api.Client, words wording) *rollout.Runner {
	p := &printer{console: c, wording: words, json: f.json, explainRefusal: func(app string) { sayWarnings(ctx, c, client, app) },
		table: progressView{console: c, redraws: c.typed && c.colour && c.width > 0 && !f.json, begun: make(map[string]bool)}}
	return &rollout.Runner{Client: client, Observer: p, WarnedOfOwnPort: c.warnedOfOwnPort, Limits: rollout.Limits{Detach: f.detach,
		Wait: f.wait, MinWait: c.poll, Settle: f.settle, SettleGiven: f.settleGiven, Parallel: f.parallel}}
}

// applyPlan carries a plan out, and returns the verb's result.
func (f *changeFlags) applyPlan(ctx context.Context, c *console, client *api.Client, plan rollout.Plan, words wording) error {
	r := f.newRunner(ctx, c, client, words)
	r.Apply(ctx, plan)
	err := f.finish(ctx, c, r)
	if err == nil && plan.Project != "" && !f.json && !f.detach {
		return printURLs(ctx, c, client, plan)
	}
	return err
}

// finish prints the JSON, and returns the verb's result.
func (f *changeFlags) finish(ctx context.Context, c *console, r *rollout.Runner) error {
	outcomes, err := r.Outcomes()
	if err == nil && f.json {
		err = c.printJSON(outcomes)
	}
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(outcomes, func(o rollout.Outcome) bool { return !o.Succeeded() && o.Outcome != rollout.Failed }):
		return quiet{code: exitRefused}
	case !r.Succeeded() || ctx.Err() != nil:
		return quiet{code: exitFailed}
	}
	return nil
}

// printURLs ends a deploy with the addresses of its sites.
func printURLs(ctx context.Context, c *console, client *api.Client, plan rollout.Plan) error {
	if !slices.ContainsFunc(plan.Changes, func(change rollout.Change) bool { return len(change.Want.Web.Hosts) > 0 }) {
		return nil
	}
	status, _ := api.Ask(ctx, client, api.OpStatus, api.None{}) // the deploy has worked all the same
	var b strings.Builder
	for _, a := range status.Apps {
		if len(a.URLs) > 0 && !a.Stopped && plan.Find(a.App).App != "" {
			b.WriteString(a.App + ": " + strings.Join(a.URLs, " ") + "\n")
		}
	}
	return c.printText(b.String())
}

// sayWarnings shows what is left of a release that was refused, and what to do about it: its files lie on the servers.
func sayWarnings(ctx context.Context, c *console, client *api.Client, name string) {
	d, err := api.Ask(ctx, client, api.OpDescribe, api.None{}, name)
	if err != nil {
		return // status says it too
	}
	if text := warningsText(d.Warnings, c.width); text != "" {
		c.say("%s", strings.Trim(text, "\n"))
	}
}
