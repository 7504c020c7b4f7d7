package main

import (
	"context"
	"fmt"
	"math"
	"time"

	"meshnode/node/api"
)

// steadyTime is how long workers stay up before a change is told to have worked, where no former release goes on if they end. Programs that look for their database, or
// load a configuration, often end within seconds after they began to listen.
const steadyTime = 4 * time.Second

// steady waits until the youngest worker of an app has been up for a while. A worker that fails meanwhile is the outcome.
func (f *changeFlags) steady(ctx context.Context, client *api.Client, o outcome) (outcome, error) {
	workers, err := client.Workers(ctx, o.App)
	rest := f.settle - youngest(workers)
	if err != nil || rest <= 0 {
		return o, nil //nolint:nilerr // the change is made, and its workers were ready
	}
	before, err := client.Describe(ctx, o.App)
	select {
	case <-time.After(min(rest, f.wait)):
	case <-ctx.Done():
	}
	after, lost := client.Describe(ctx, o.App)
	known, _ := failures(before, o.Release)
	if count, why := failures(after, o.Release); err == nil && lost == nil && count > known {
		o.Outcome = outcomeFailed
		return o, fmt.Errorf("%s: its workers fail after they were ready (%s); look with: meshnode logs %s", o.App, why, api.Word(o.App))
	}
	return o, nil
}

// youngest is for how long all workers have been up that are to stay.
func youngest(workers []api.WorkerStatus) time.Duration {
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

// failures counts the workers of a release that have failed, and says how the last one did.
func failures(d api.Description, release uint64) (count int, why string) {
	for _, x := range d.Exits { // the latest first
		if !x.Failed || x.Release != release {
			continue
		}
		if count++; count == 1 {
			why = x.Node + ": " + x.Reason
		}
	}
	return count, why
}
