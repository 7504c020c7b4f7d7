package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"path"
	"path/filepath"
	"strconv"
	"strings"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/deploy/release"
	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/config"
	"meshnode/node/portable/evidence"
	"meshnode/store/spec"
)

func deployVerb() verb {
	return verb{
		name: "deploy", args: "[folder|script|file] [-- args]", brief: "upload a project to every server and run it, without downtime",
		more: []string{
			"The app file says what to run. Without one, name a script, or let meshnode detect the project:",
			"a start script, a Procfile, Next.js, Vite and others. What git ignores stays on this machine,",
			"apart from packages and what a ! line in .meshnodeignore names. If packages are missing or made",
			"for a Mac, or the project has a build, a server installs and builds.",
			"A new app with state, such as uploads or SQLite, gets one worker unless you give -i or -total.",
			"",
			"The apps of a file deploy as one unit, even if you interrupt this command. If one fails, all",
			"roll back. To undo a deploy later: meshnode rollback.",
			"",
			"Each release has its own folder. The data that an app writes there is kept for the next one,",
			"as is everything in shared_paths or -shared. Without an app file, a flag that you leave",
			"out keeps its value; to reset it, leave it empty: -user '', -pinned=false, -env A-.",
		},
		examples: []string{"meshnode deploy", "meshnode deploy -n shop -i max server.js",
			"meshnode deploy -build 'npm ci && npm run build'", "meshnode deploy -canary 1",
			"meshnode deploy -stage staging", "meshnode deploy -dry-run"},
		groups: deployFlagGroups,
		declare: func(fs *flag.FlagSet) action {
			f := &deployFlags{request: release.Request{Options: appfile.NewFlags(fs)}, changeFlags: declareStarting(fs),
				file: declareFile(fs, "").declareSwitchEnv(fs)}
			f.declareStateFlags(fs)
			fs.Func("canary", "`n` try the release on n servers, or on a share of connections like 10%, until meshnode promote",
				f.parseCanary)
			fs.Func("shared", "`path` a file or folder to keep across releases; repeatable", func(path string) error {
				if path == "" { // an empty value clears the list
					f.request.Shared, f.request.ResetShared = nil, true
					return nil
				}
				path = filepath.ToSlash(filepath.Clean(path))
				f.request.Shared = append(f.request.Shared, path)
				return spec.ValidateShared(path)
			})
			f.declareBuildFlags(fs)
			f.declareSchedules(fs)
			f.declarePreview(fs)
			f.declareLeaveFiles(fs)
			f.allowProductionSecrets = declareProductionSecrets(fs)
			declareSharedEnv(fs, &f.request.SharedEnv)
			fs.Func("project", "`name` deploy as this project, instead of the one detected from the folder", func(name string) error {
				f.request.Project = name
				return spec.ValidateProject(name)
			})
			f.declareIsolate(fs)
			fs.BoolVar(&f.request.DryRun, "dry-run", false, "build and show what would change, without uploading anything")
			fs.Func("stage", "`name` deploy a separate copy of the project, like staging, with its own apps, hosts and data",
				func(name string) error {
					f.request.Stage = name
					return appfile.ValidateStage(name)
				})
			return withPM2Flags(fs, f.runDeploy)
		},
	}
}

type deployFlags struct {
	*changeFlags
	request                release.Request
	file                   *fileFlags
	allowProductionSecrets *bool
	preview                string
}

func declareProductionSecrets(fs *flag.FlagSet) *bool {
	return fs.Bool("same-secrets", false, "let a stage have all of production's secrets and databases, for this command")
}

func declareSharedEnv(fs *flag.FlagSet, names *[]string) {
	fs.Func("shared-env", "`names` variables and ignored paths that a stage may share with production, like SMTP_URL; NAME- ends that",
		func(list string) error {
			*names = append(*names, strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })...)
			return nil
		})
}

func (f *deployFlags) declareIsolate(fs *flag.FlagSet) {
	fs.BoolVar(&f.request.Isolate, "isolate", false, "give a project that still runs as root its own user, and close its sites' ports")
}

func (f *deployFlags) declareStateFlags(fs *flag.FlagSet) {
	f.request.Prefers = make(map[string]spec.Side)
	for _, side := range []spec.Side{spec.SideApp, spec.SideRelease} {
		usage := "`path` at which the " + string(side) + "'s version is used if both have changed a file; later deploys remember it"
		fs.Func("prefer-"+string(side), usage, func(name string) error {
			name = path.Clean(name)
			if !filepath.IsLocal(name) || name == "." {
				return errors.New("give a file or folder from the top of the project, like locales/en.json")
			}
			f.request.Prefers[name] = side
			return nil
		})
	}

	fs.Func("accept-risk", "`kinds` of new state that may run on several workers, like timers,uploads; later deploys remember them",
		func(list string) (err error) {
			for risk := range strings.SplitSeq(list, ",") {
				f.request.AcceptedRisks = append(f.request.AcceptedRisks, risk)
				err = cmp.Or(err, config.OneOf(risk, evidence.ListRisks()))
			}
			return err
		})
}

func (f *deployFlags) declareBuildFlags(fs *flag.FlagSet) {
	fs.Func("build", "`command` build command to run in the project's folder", func(command string) error {
		f.request.Build = &command
		return nil
	})
	fs.Func("build-on", "`place` where to install and build: server, here, or auto (a server, unless the folder is ready to run)",
		func(value string) error {
			f.request.BuildOn = cmp.Or(value, release.BuildAuto)
			return config.OneOf(f.request.BuildOn, []string{release.BuildAuto, release.BuildOnServer, release.BuildHere})
		})
	fs.Func("build-memory", "`size` memory for a build on a server (default three quarters of what is free there)",
		func(value string) (err error) {
			f.request.BuildMemory, err = appfile.ParseBytes(value)
			if err == nil && f.request.BuildMemory < 16<<20 {
				return fmt.Errorf("%q is too little; give a size with its unit, like 2G", value)
			}
			return err
		})
}

func (f *deployFlags) parseCanary(value string) (err error) {
	share, isPercent := strings.CutSuffix(value, "%")
	n, err := strconv.Atoi(share)
	switch {
	case isPercent &&
		(err != nil || n < 1 || n > 99):
		return fmt.Errorf("%q is not a share from 1%% to 99%%", value)
	case err != nil || n < 1:
		return fmt.Errorf("%q is neither a number of servers nor a share of connections like 10%%", value)
	case isPercent:
		f.request.CanaryPercent = n
	default:
		f.request.CanaryServers = n
	}
	return nil
}

func (f *deployFlags) runDeploy(ctx context.Context, c *console, in input) error {
	if len(in.args) > 1 {
		return usagef("%q is one argument too many; give a folder, a script or an app file", in.args[1])
	}
	if err := f.choosePreview(); err != nil {
		return err
	}
	if len(f.request.SharedEnv) > 0 && f.request.Stage == "" {
		return usagef("-shared-env is for a stage; add -stage, like -stage staging")
	}
	request := f.request
	request.Target, request.Args, request.Only = cmp.Or(in.args...), in.after, f.file.Only
	request.SwitchEnv, request.KeepEnv = f.file.SwitchEnv, f.file.KeepEnv
	request.LeaveFiles, request.SplitData, request.AllowProductionSecrets = f.leaveFiles, f.splitData, *f.allowProductionSecrets
	return f.with(c, func(client *api.Client) error {
		r, err := release.Prepare(ctx, c.newCaller(client), request)
		if err == nil {
			err = warnOfApps(ctx, c, client, r.LocalApps, appOrigin{fromFile: r.HasFile, deployed: true})
		}
		if err != nil {
			return err
		}
		r.Plan.SkipTrial = f.skipTrial
		if request.DryRun || f.detach {
			r.ReportGuesses()
		}
		if request.DryRun {
			return f.showDryRun(c, r)
		}
		if r.Preview != nil {
			err = f.rollOutPreview(ctx, c, client, r, newDeployWording(r.Plan))
		} else {
			err = f.applyPlan(ctx, c, client, r.Plan, newDeployWording(r.Plan))
		}
		if err != nil || f.detach {
			return err
		}
		r.ReportData(ctx)
		if r.Preview != nil {
			defer advisePreviewDNS(ctx, c, r)
		} else {
			defer f.adviseDNS(ctx, c, client, r.Plan)
		}
		return r.Verify(ctx)
	})
}

func newDeployWording(plan planning.Plan) wording {
	done := func(o rollout.Outcome) string {
		app, remove := plan.Find(o.App).Want, "meshnode delete "+release.QuoteFullName(plan.Project, o.App)
		switch {
		case app.ReplacedBy != "":
			return o.App + ": is replaced and stopped; once you need no rollback: " + remove
		case app.HasLeftItsFile():
			return o.App + ": is no longer in the file, and is stopped with its data and secrets; to remove it: " + remove
		}
		return o.Text()
	}
	return wording{unchanged: "it already runs these files; for new processes: meshnode reload", done: done}
}

func (f *deployFlags) showDryRun(c *console, r *release.Release) error {
	for _, d := range r.Decisions {
		c.say("%-8s %s (%s)", d.Subject+":", d.Choice, d.Reason)
	}
	if r.SkipsBuild {
		c.say("a server would install and build; a dry run skips that, so only settings are compared")
	}
	for _, change := range r.Plan.Changes {
		old := change.Before
		// Hold > 0: the rollout is limited to some servers until it is promoted.
		if old.Rollout.Hold > 0 {
			c.say("%s is a canary: a deploy changes nothing until you promote it or roll it back", change.App)
		}
		if change.Want.LooksLikeStep() && (!old.SameProcess(change.Want) || old.Step.State == spec.Failed) {
			c.say("%s would run", change.App)
		}
	}
	if f.json {
		return f.printPlan(c, r.Plan)
	}
	return c.printText(planning.DescribeWithOrigins(r.Plan.Changes, r.HasFile))
}
