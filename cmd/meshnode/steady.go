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
	if err != nil {
		return o, nil //nolint:nilerr // as above
	}
	known, _ := failures(before, o.Release)
	newFailure := func() error {
		now, _ := client.Describe(ctx, o.App) // without an answer nothing is known to have failed
		if count, why := failures(now, o.Release); count > known {
			return fmt.Errorf("%s: its workers fail after they were ready (%s); look with: meshnode logs %s", o.App, why, api.Word(o.App))
		}
		return nil
	}
	settling, cancel := context.WithTimeout(ctx, min(rest, f.wait))
	defer cancel()
	for _, lost := range api.Watch(settling, client, api.OpProgress, api.ProgressQuery{Release: o.Release}, o.App) {
		if lost != nil || newFailure() != nil {
			break
		}
	}
	if err = newFailure(); err != nil {
		o.Outcome = outcomeFailed
	}
	return o, err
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
