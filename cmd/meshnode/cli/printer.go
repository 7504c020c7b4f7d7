package cli

import (
	"context"
	"errors"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/connect"
	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/node/portable/api"
)

// printer prints the progress and outcome of a rollout. It implements rollout.Observer.
type printer struct {
	*console
	wording
	json           bool
	table          progressView     // redrawn in place if the session is interactive (console.typed)
	explainRefusal func(app string) // prints the warnings of an app whose release was refused
}

type wording struct {
	done      func(o rollout.Outcome) string // success message; nil = the default, that the app runs
	unchanged string                         // hint for an app that did not change
}

// Note implements rollout.Observer.
func (p *printer) Note(text string) {
	p.table.eraseTable()
	p.say("%s", text)
}

// Deployment implements rollout.Observer.
func (p *printer) Deployment(d api.Deployment) { p.table.showDeployment(d) }

// Outcome implements rollout.Observer.
func (p *printer) Outcome(o rollout.Outcome, failure error) error {
	p.table.eraseTable()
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

func (f *changeFlags) newRunner(ctx context.Context, c *console, client *api.Client, messages wording) *rollout.Runner {
	p := &printer{console: c, wording: messages, json: f.json, explainRefusal: func(app string) { printAppWarnings(ctx, c, client, app) },
		table: progressView{console: c, redraws: c.typed &&
			c.colour &&
			c.width > 0 &&
			!f.json, announced: make(map[string]bool)}}
	return &rollout.Runner{Client: client, Observer: p, WarnedOfOwnPort: c.warnedOfOwnPort, Limits: rollout.Limits{Detach: f.detach,
		Wait: f.wait, MinWait: c.poll, Settle: f.settle, SettleGiven: f.settleGiven, Parallel: f.parallel}}
}

func (f *changeFlags) applyPlan(ctx context.Context, c *console, client *api.Client, plan planning.Plan, messages wording) error {
	r := f.newRunner(ctx, c, client, messages)
	plan.SkipTrial = f.skipTrial
	r.Apply(ctx, plan)
	err := f.finishRollout(ctx, c, r)
	if err == nil &&
		plan.Project != "" &&
		!f.json &&
		!f.detach {
		return printSiteURLs(ctx, c, client, plan)
	}
	return err
}

// finishRollout prints the outcomes if -json is set, and maps them to the exit code. A quiet error exits without a further message.
func (f *changeFlags) finishRollout(ctx context.Context, c *console, r *rollout.Runner) error {
	outcomes, err := r.Outcomes()
	if err == nil && f.json {
		err = c.printJSON(outcomes)
	}
	if err != nil {
		return err
	}
	return exitForOutcomes(ctx, r)
}

func exitForOutcomes(ctx context.Context, r *rollout.Runner) error {
	outcomes, _ := r.Outcomes()
	switch {
	case slices.ContainsFunc(outcomes, func(o rollout.Outcome) bool { return !o.Succeeded() && o.Outcome != rollout.Failed }):
		return quiet{code: exitRefused}
	case !r.Succeeded() || ctx.Err() != nil:
		return quiet{code: exitFailed}
	}
	return nil
}

func printSiteURLs(ctx context.Context, c *console, client *api.Client, plan planning.Plan) error {
	if !slices.ContainsFunc(plan.Changes, func(change planning.Change) bool { return len(change.Want.Web.Hosts) > 0 }) {
		return nil
	}
	status, _ := api.Ask(ctx, client, api.OpStatus, api.None{}) // on error, the deploy still succeeded
	var b strings.Builder
	for _, a := range status.Apps {
		if len(a.URLs) > 0 && !a.Stopped && plan.Find(a.App).App != "" {
			b.WriteString(a.App + ": " + strings.Join(a.URLs, " ") + "\n")
		}
	}
	return c.printText(b.String())
}

func printAppWarnings(ctx context.Context, c *console, client *api.Client, name string) {
	d, err := api.Ask(ctx, client, api.OpDescribe, api.None{}, name)
	if err != nil {
		return // "meshnode status" shows them too
	}
	if text := warningsText(d.Warnings, c.width); text != "" {
		c.say("%s", strings.Trim(text, "\n"))
	}
}
