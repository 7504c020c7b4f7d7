package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"meshnode/node/api"
	"meshnode/store/spec"
)

// newStepTime is how long the apps behind a program in a file wait for its end while it is unknown whether it ends.
const newStepTime = time.Minute

// isStep reports whether the apps behind an app in a file may need what it does: it is a program that is started once, such as a migration.
func isStep(app spec.App) bool {
	return app.Restart.Off && !app.Job() && !app.Stopped && len(app.Listen) == 0 && !app.Web.HTTP()
}

// stepTime is how long the others wait for a program: as long as for any change where the last one has ended, not at all where it still runs.
func (f *changeFlags) stepTime(ctx context.Context, client *api.Client, app string) time.Duration {
	workers, err := client.Workers(ctx, app)
	switch {
	case err != nil || len(workers) == 0:
		return newStepTime
	case slices.ContainsFunc(workers, func(w api.WorkerStatus) bool { return w.PID > 0 }):
		return 0
	}
	return f.wait
}

// end waits until a program has ended. It must have done its work.
func (f *changeFlags) end(ctx context.Context, c *console, client *api.Client, o outcome, limit time.Duration) (outcome, error) {
	o.Outcome = outcomeFailed
	begun, told := time.Now(), false
	tick := time.NewTicker(c.poll)
	defer tick.Stop()
	for time.Since(begun) < limit {
		p, err := client.Progress(ctx, o.App, o.Release)
		if err != nil {
			return o, fmt.Errorf("%s: whether it has ended cannot be told: %w", o.App, err)
		}
		o.Nodes, o.Refused = p.Nodes, p.Refused
		if p.Done && (p.Refused != nil || lacksWorkers(p) || !slices.ContainsFunc(p.Nodes, func(n api.NodeProgress) bool { return n.Ready > 0 })) {
			return judge(o)
		}
		if !told {
			c.say("%s: the apps behind it in the file wait until it has ended", o.App)
			told = true
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return o, fmt.Errorf("%s: not waiting any longer for its end; the apps behind it in the file are left as they are", o.App)
		}
	}
	if limit == f.wait {
		return o, fmt.Errorf("%s: has not ended after %s; the apps behind it in the file are left as they are", o.App, limit)
	}
	c.say("warning: %s still runs after %s, and the apps behind it in the file do not wait any longer; where it is to stay, leave autorestart: false out", o.App, limit)
	o.Outcome = outcomeDone
	return o, nil
}
