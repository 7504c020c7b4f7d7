package appfile

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"

	"meshnode/node/host/processes/cgroup"
	"meshnode/store/spec"
)

// Flags holds the app options given on a command line.
type Flags struct {
	site string // the app that -host applies to; see ChooseSite
	appConfig
	Servers Cluster // Servers describes the target cluster. Only Elsewhere (remote), Unbuilt (built on a server) and Cores are used.
	set     *flag.FlagSet
	record  flagRecord
}

// AliasUsage is the prefix of the usage text of a flag that is an alias of another flag.
const AliasUsage = "same as -"

// NewFlags adds the flags of an app to set.
func NewFlags(set *flag.FlagSet) *Flags {
	f := &Flags{set: set}
	for _, o := range flattenOptions(optionTable(&f.appConfig)) {
		names := strings.Fields(o.Flags)
		for i, name := range names {
			usage := o.Usage
			if i > 0 {
				usage = AliasUsage + names[0]
			}
			if o.set.flag != nil {
				o.set.flag(set, name, usage)
				fl := set.Lookup(name)
				recorder := &recordingValue{Value: fl.Value, name: name, record: &f.record}
				if o.Policy != Refused { // PM2 has this flag, so accept the values that PM2 accepts
					recorder.convert = conversionFor(o)
				}
				fl.Value = recorder
			}
		}
	}
	f.instances = "max"
	return f
}

// GivenOptions returns the options set on the command line. The Flags field of each holds only the flag name that was used.
func (f *Flags) GivenOptions() (out []Option) {
	f.set.Visit(func(fl *flag.Flag) {
		for _, o := range Options() {
			if o.set.flag != nil && slices.Contains(strings.Fields(o.Flags), fl.Name) {
				o.Flags = fl.Name
				out = append(out, o)
			}
		}
	})
	return out
}

// Name returns the value of -name.
func (f *Flags) Name() string { return f.app.Name }

// Dir returns the value of -cwd, which may be a relative path.
func (f *Flags) Dir() string { return f.run.cwd }

// Root returns the value of -root.
func (f *Flags) Root() string { return f.run.root }

// Site returns the values of -host and -path.
func (f *Flags) Site() (hosts, paths []string) { return f.app.Web.Hosts, f.app.Web.Paths }

// IsSPA reports whether -spa (single-page app) is set.
func (f *Flags) IsSPA() bool { return f.run.spa }

// Serve makes App build a static file server for folder, with the given plain and secret variables. port may be empty.
func (f *Flags) Serve(folder, port string, env, secret map[string]string) error {
	f.record.calls = append(f.record.calls, func(replayed *Flags) error { return replayed.Serve(folder, port, env, secret) })
	f.run.staticOnly, f.run.root = true, folder
	if f.instances == "max" { // a single file server uses all cores
		f.instances = "1"
	}
	for k, v := range env {
		f.env = append(f.env, k+"="+v)
	}
	for k, v := range secret {
		f.secretEnv = append(f.secretEnv, k+"="+v)
	}
	if port == "" {
		return nil
	}
	addr := address(port)
	if err := spec.ValidateListen(addr); err != nil {
		return err
	}
	f.app.Listen = []string{addr}
	return nil
}

// SetDefault sets a flag as if it were on the command line, unless the user has set it.
func (f *Flags) SetDefault(name, arg string) error {
	if f.IsSet(name) {
		return nil
	}
	return f.set.Lookup(name).Value.Set(arg)
}

// SetWatchFolder makes -watch monitor folder instead of the workers' folder. It reports whether -watch is set.
func (f *Flags) SetWatchFolder(folder string) (ok bool) {
	if f.watching {
		f.record.calls = append(f.record.calls, func(replayed *Flags) error { replayed.SetWatchFolder(folder); return nil })
		f.watch = append(f.watch, folder)
	}
	return f.watching
}

// SetRemote records whether this machine is outside the cluster that will run the app. See Cluster.Elsewhere.
func (f *Flags) SetRemote(remote bool) { f.Servers.Elsewhere = remote }

// Profile returns the profile that -env selects in an app file: the X in env_X.
func (f *Flags) Profile() (string, error) {
	args := f.env
	if f.record.canOverride {
		args = slices.DeleteFunc(slices.Clone(args), isVariable)
	}
	profile := strings.Join(args, "")
	if len(args) > 1 || strings.Contains(profile, "=") {
		return "", errors.New("with an app file, -env selects one of its env_* sections; put variables in the file")
	}
	return profile, nil
}

// App builds an app from the flags, a script or program, and its arguments (nil if none were given). Relative paths start at dir.
func (f *Flags) App(dir string, environ []string, script string, args []string) (_ spec.App, warnings []Warning, err error) {
	if f.flagErr != nil {
		return f.app, nil, f.flagErr
	}
	c := f.appConfig
	c.app, c.environ, c.run.script, c.run.args = c.app.Clone(), environ, script, args
	a, p := &c.app, programs{Dir: dir, Key: "-interpreter", Elsewhere: f.Servers.Elsewhere, Unbuilt: f.Servers.Unbuilt}
	if err := f.resolveWorkDir(&c, &p); err != nil {
		return *a, nil, err
	}
	if f.record.oldApp == nil || c.run.staticOnly || f.HasConnect() {
		err = c.buildCommand(p)
	} else {
		warnings, err = f.updateCommand(&c, p)
	}
	if err != nil {
		return *a, warnings, err
	}
	warnings = append(warnings, f.record.warnings...)
	if c.instances != "" {
		if a.Workers, err = parseWorkers(c.instances, cmp.Or(f.Servers.Cores, cgroup.UsableCores("/"))); err != nil {
			return *a, nil, fmt.Errorf("-i: %w", err)
		}
	}
	if slices.ContainsFunc(f.env, isProfile) {
		warnings = append(warnings, "-env with a bare word is for app files; to set a variable, use NAME=value")
	}
	if err := c.applyEnvFlags(slices.DeleteFunc(slices.Clone(f.env), isProfile), f.secretEnv); err != nil {
		return *a, warnings, err
	}
	if c.watching && len(c.watch) == 0 {
		c.watch = []string{"."}
	}
	c.timestamps = c.timestamps && a.Logs.DateFormat == ""
	c.deriveSettings(dir)
	if _, err := c.site(dir); err != nil { // resolves the paths and files of the HTTP options
		return *a, warnings, err
	}
	a.Mode, a.Order = cmp.Or(a.Mode, spec.ModeAuto), cmp.Or(a.Order, spec.OrderStartFirst)
	return *a, warnings, f.validateApp(*a)
}

// resolveWorkDir sets the workers' working directory, and p.Other, a second folder to search for the script.
func (f *Flags) resolveWorkDir(c *appConfig, p *programs) error {
	switch {
	case c.run.cwd != "":
		c.app.Dir = c.absPath(p.Dir, c.run.cwd)
		if info, err := os.Stat(c.app.Dir); (err != nil || !info.IsDir()) && !f.Servers.Elsewhere {
			return fmt.Errorf("-cwd: there is no folder %s", c.app.Dir)
		}
		p.Other = c.app.Dir
	case f.record.oldApp != nil && !f.IsSet("cwd"):
		f.relocateApp(c, p.Dir)
		c.app.Dir = f.record.oldApp.Dir
		p.Other = c.app.Dir
	case c.needsNoFolder():
		c.app.Dir = "/"
	default:
		c.app.Dir = p.Dir
	}
	return nil
}

func (f *Flags) validateApp(a spec.App) error {
	if err := spec.ValidateName(a.Name); err != nil {
		if f.app.Name == "" {
			return fmt.Errorf("%q cannot be the name of an app; give one with -name", a.Name)
		}
		return fmt.Errorf("-%w", err)
	}
	return a.WithDefaults().Validate()
}

// ApplyTo applies the flags to the apps of an app file. -user and -group override the file; the other flags only fill in unset options.
func (f *Flags) ApplyTo(apps []spec.App) error {
	for i := range apps {
		a := &apps[i]
		a.Namespace = cmp.Or(a.Namespace, f.app.Namespace)
		if f.watching && len(a.Restart.Watch) == 0 {
			a.Restart.Watch = []string{a.Dir}
		}
		if len(a.Restart.IgnoreWatch) == 0 {
			a.Restart.IgnoreWatch = f.app.Restart.IgnoreWatch
		}
		a.Process.User, a.Process.Group = cmp.Or(f.app.Process.User, a.Process.User), cmp.Or(f.app.Process.Group, a.Process.Group)
		if err := a.WithDefaults().Validate(); err != nil {
			return err
		}
	}
	return nil
}

// isProfile reports whether an argument of -env is a profile name, as in PM2. Such a name has no effect without an app file.
func isProfile(arg string) bool {
	return arg != "" && strings.Trim(arg, "abcdefghijklmnopqrstuvwxyz") == ""
}
