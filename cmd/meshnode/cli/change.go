package cli

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"time"

	"meshnode/cmd/meshnode/rollout"
	"meshnode/node/api"
)

// allApps stands for every app where a verb takes the name of one.
const allApps = "all"

// How many apps change at a time. Each of them has extra workers for a moment.
const (
	defaultParallel = 10
	maxParallel     = 64
)

// changeFlags are the flags of the verbs that change an app.
type changeFlags struct {
	*target
	detach      bool
	wait        time.Duration
	settle      time.Duration
	settleGiven bool
	parallel    int // parallel is how many apps of a file change at a time.
}

func declareChange(fs *flag.FlagSet) *changeFlags {
	f := &changeFlags{target: declareTarget(fs), wait: 10 * time.Minute, settle: rollout.DefaultSettle, parallel: defaultParallel}
	fs.BoolVar(&f.detach, "detach", false, "do not wait until it is done")
	fs.Var(timeFlag{&f.wait}, "wait", "`time` how long to wait at most (default 10m)")
	return f
}

// declareStarting adds what concerns verbs that start workers.
func declareStarting(fs *flag.FlagSet) *changeFlags {
	f := declareChange(fs)
	fs.Func("settle", "`time` how long workers must stay up where none ran before (default 4s, 0 for not at all)", func(word string) (err error) {
		if f.settle, err = time.ParseDuration(word); err != nil || f.settle < 0 {
			return fmt.Errorf("%q is no time; give one with its unit, like 10s, or 0", word)
		}
		f.settleGiven = true
		return nil
	})
	fs.Func("parallel", "`n` how many apps of a file change at a time (default 10)", func(word string) (err error) {
		if f.parallel, err = strconv.Atoi(word); err != nil || f.parallel < 1 {
			return fmt.Errorf("%q is no number of apps; give 1 or more", word)
		}
		f.parallel = min(f.parallel, maxParallel)
		return nil
	})
	return f
}

// appVerb is a verb that changes each app that its arguments name.
type appVerb struct {
	rollout.Operation
	wording
	sparesSteps bool // a step is changed only if it is named itself
}

// changeNamed is the whole of a verb that changes the apps its arguments name. Of an app file, its apps are meant.
func changeNamed(f *changeFlags, file *fileFlags, v appVerb) action {
	return func(ctx context.Context, c *console, in input) error {
		args, err := file.named(ctx, c, append(in.args, in.after...))
		if err != nil {
			return err
		}
		return f.with(c, func(client *api.Client) error {
			apps, err := names(ctx, client, args)
			if err != nil {
				return err
			}
			if len(apps) > 1 && v.sparesSteps {
				known, err := client.Apps(ctx, apps)
				if err != nil {
					return err
				}
				apps = slices.DeleteFunc(apps, func(name string) bool { return !known[name].Step.IsZero() && !slices.Contains(args, name) })
			}
			if len(apps) == 0 {
				c.say("there are no apps")
			}
			r := f.newRunner(ctx, c, client, v.wording)
			r.Each(ctx, apps, v.Operation)
			return f.finish(ctx, c, r)
		})
	}
}

// timeFlag is a time limit as Go has it.
type timeFlag struct{ to *time.Duration }

func (f timeFlag) String() string { return "" }

func (f timeFlag) Set(v string) error {
	d, err := time.ParseDuration(v)
	switch {
	case err != nil:
		return fmt.Errorf("%q is no time; give one with its unit, like 30s", v)
	case d <= 0:
		return fmt.Errorf("%q must be more than nothing", v)
	}
	*f.to = d
	return nil
}
