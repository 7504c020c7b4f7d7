package cli

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"time"

	"meshnode/cmd/meshnode/deploy/identity"
	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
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
	leaveFiles  bool
	splitData   bool
	skipTrial   bool
	parallel    int // parallel is how many apps of a file change at a time.
}

const defaultWait = 10 * time.Minute

func declareChange(fs *flag.FlagSet) *changeFlags {
	f := &changeFlags{target: declareTarget(fs), wait: defaultWait, settle: rollout.DefaultSettle, parallel: defaultParallel}
	fs.BoolVar(&f.detach, "detach", false, "do not wait until it is done")
	fs.Var(timeFlag{&f.wait}, "wait", "`time` maximum time to wait (default 10m)")
	return f
}

// declareStarting adds what concerns verbs that start workers.
func declareStarting(fs *flag.FlagSet) *changeFlags {
	f := declareChange(fs)
	fs.BoolVar(&f.skipTrial, "no-trial", false, "do not ask new workers for the front page; release them even if it fails")
	fs.Func("settle", "`time` how long an app's first workers must stay up (default 4s, 0 to skip)", func(word string) (err error) {
		if f.settle, err = time.ParseDuration(word); err != nil || f.settle < 0 {
			return fmt.Errorf("%q is not a valid time; give one with its unit, like 10s, or 0", word)
		}
		f.settleGiven = true
		return nil
	})
	fs.Func("parallel", "`n` how many apps of a file change at a time (default 10)", func(word string) (err error) {
		if f.parallel, err = strconv.Atoi(word); err != nil || f.parallel < 1 {
			return fmt.Errorf("%q is not a valid number of apps; give 1 or more", word)
		}
		f.parallel = min(f.parallel, maxParallel)
		return nil
	})
	return f
}

func (f *changeFlags) declareLeaveFiles(fs *flag.FlagSet) {
	fs.BoolVar(&f.leaveFiles, "leave-files", false, "let an app start even if that leaves behind files it has written")
	f.declareSplitData(fs)
}

func (f *changeFlags) declareSplitData(fs *flag.FlagSet) {
	fs.BoolVar(&f.splitData, "split-data", false, "add workers even if they cannot share the data that the app has written")
}

// appVerb is a verb that changes each app that its arguments name.
type appVerb struct {
	rollout.Operation
	wording
	sparesSteps   bool // a step or job is changed only if it is named itself
	takesProject  bool // the name of a project is passed on as it is
	takesReplaced bool // a project's name may mean the replaced app of that name
	takesDeleted  bool // a name that no app has is passed on as it is
	// prepare is called with the apps before any of them changes; it may be nil.
	prepare func(ctx context.Context, c *console, client *api.Client, apps []string) error
}

// changeNamed is the whole of a verb that changes the apps its arguments name. Of an app file, its apps are meant.
func changeNamed(f *changeFlags, file *fileFlags, v appVerb) action {
	return func(ctx context.Context, c *console, in input) error {
		args := append(in.args, in.after...)
		if given := file.given(); given != "" && !slices.ContainsFunc(args, isFile) {
			return usagef("%s needs an app file, like ecosystem.config.js", given)
		}
		return f.with(c, func(client *api.Client) error {
			apps, err := v.findApps(ctx, c, client, file, args)
			if err == nil && v.prepare != nil {
				err = v.prepare(ctx, c, client, apps)
			}
			if err != nil {
				return err
			}
			if len(apps) == 0 {
				c.say("there are no apps")
			}
			r := f.newRunner(ctx, c, client, v.wording)
			r.ApplyEach(ctx, apps, v.Operation)
			return f.finishRollout(ctx, c, r)
		})
	}
}

// findApps returns the apps that the arguments mean.
func (v appVerb) findApps(ctx context.Context, c *console, client *api.Client, file *fileFlags, args []string) ([]string, error) {
	var words []string
	for _, arg := range args {
		if !isFile(arg) {
			words = append(words, arg)
			continue
		}
		some, err := file.ListSelectors(ctx, c.newCaller(client), arg)
		if err != nil {
			return nil, err
		}
		words = append(words, some...)
	}
	apps, err := names(ctx, client, words)
	if err == nil && !v.takesProject && !v.takesReplaced {
		named := slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return !slices.Contains(apps, arg) })
		err = refuseReplaced(ctx, client, named)
	}
	if err != nil && v.takesDeleted && len(words) == 1 {
		return words, nil
	}
	if err != nil && v.takesProject && len(words) == 1 {
		if status, _ := api.Ask(ctx, client, api.OpStatus, api.None{}); len(appsOfProject(status, words[0])) > 0 {
			return words, nil
		}
	}
	if err == nil {
		apps, err = spareDatabases(ctx, client, apps, words)
	}
	if err != nil || len(apps) < 2 || !v.sparesSteps {
		return apps, err
	}
	known, err := client.Apps(ctx, apps)
	return slices.DeleteFunc(apps, func(name string) bool {
		isNamed := func(word string) bool { return spec.MatchesName(known[name].ProjectName(), name, word) }
		if slices.ContainsFunc(words, isNamed) {
			return false
		}
		successor := identity.FindSuccessor(known[name], known)
		if successor != "" {
			c.say("%s stays stopped, because %s has replaced it", name, successor)
		}
		app := known[name]
		isJob := app.IsJobWithoutClients() && !app.Process.PM2 || app.IsScheduleOff() // PM2 runs its jobs at "reload all"
		return successor != "" || app.HasLeftItsFile() || !app.Step.IsZero() || isJob
	}), err
}

// timeFlag is a time limit as Go has it.
type timeFlag struct{ to *time.Duration }

func (f timeFlag) String() string { return "" }

func (f timeFlag) Set(v string) error {
	d, err := time.ParseDuration(v)
	switch {
	case err != nil:
		return fmt.Errorf("%q is not a valid time; give one with its unit, like 30s", v)
	case d <= 0:
		return fmt.Errorf("%q must be greater than 0", v)
	}
	*f.to = d
	return nil
}
