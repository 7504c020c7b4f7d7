package appfile

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"

	"meshnode/node/host/cgroup"
	"meshnode/store/spec"
)

// Flags are the options of an app that stand on a command line.
type Flags struct {
	site string // see ChooseSite
	choices
	Servers Cluster // Servers is what is known of them. Of its fields, Elsewhere, Unbuilt and Cores count.
	set     *flag.FlagSet
	said    spoken
}

// SameAs begins the usage of a flag that is another name of one.
const SameAs = "same as -"

// NewFlags adds the flags of an app to set.
func NewFlags(set *flag.FlagSet) *Flags {
	f := &Flags{set: set}
	for _, o := range flat(table(&f.choices)) {
		names := strings.Fields(o.Flags)
		for i, name := range names {
			usage := o.Usage
			if i > 0 {
				usage = SameAs + names[0]
			}
			if o.set.flag != nil {
				o.set.flag(set, name, usage)
				g := set.Lookup(name)
				n := &noted{Value: g.Value, name: name, to: &f.said}
				if o.Beside != Refused {
					n.convert = conversionFor(o)
				}
				g.Value = n
			}
		}
	}
	f.instances = "max"
	return f
}

// Given returns the options whose flags stand on the command line, each with the name of the flag that was typed.
func (f *Flags) Given() (out []Option) {
	f.set.Visit(func(g *flag.Flag) {
		for _, o := range Options() {
			if o.set.flag != nil && slices.Contains(strings.Fields(o.Flags), g.Name) {
				o.Flags = g.Name
				out = append(out, o)
			}
		}
	})
	return out
}

// Name returns -name.
func (f *Flags) Name() string { return f.app.Name }

// Dir returns -cwd as it was typed.
func (f *Flags) Dir() string { return f.run.cwd }

// Root is the folder that -root names.
func (f *Flags) Root() string { return f.run.root }

// Single returns -spa.
func (f *Flags) Single() bool { return f.run.single }

// Serve has App make an app of the files in a folder, with these variables and at this port, if one is named.
func (f *Flags) Serve(folder, port string, env, secret map[string]string) error {
	f.said.also = append(f.said.also, func(again *Flags) error { return again.Serve(folder, port, env, secret) })
	f.run.serves, f.run.root = true, folder
	if f.instances == "max" { // one uses all cores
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

// Assume sets a flag as if it had been typed, unless it was.
func (f *Flags) Assume(name, word string) error {
	if f.Says(name) {
		return nil
	}
	return f.set.Lookup(name).Value.Set(word)
}

// Watch has -watch look at a folder, in place of the workers' own. ok is false without that flag.
func (f *Flags) Watch(folder string) (ok bool) {
	if f.watching {
		f.said.also = append(f.said.also, func(again *Flags) error { again.Watch(folder); return nil })
		f.watch = append(f.watch, folder)
	}
	return f.watching
}

// Elsewhere says that the app is for servers of which this machine is none, as Cluster.Elsewhere does of a file.
func (f *Flags) Elsewhere(yes bool) { f.Servers.Elsewhere = yes }

// Profile returns what -env is beside an app file: the X of the variables env_X.
func (f *Flags) Profile() (string, error) {
	words := f.env
	if f.said.overrides {
		words = slices.DeleteFunc(slices.Clone(words), isVariable)
	}
	profile := strings.Join(words, "")
	if len(words) > 1 || strings.Contains(profile, "=") {
		return "", errors.New("-env with an app file is the name of one of its env_*; variables belong into the file")
	}
	return profile, nil
}

// App makes the app that the flags say of a script or program and its arguments; nil = none were given. Relative paths start at dir.
func (f *Flags) App(dir string, environ []string, script string, args []string) (_ spec.App, warnings []Warning, err error) {
	if f.wrong != nil {
		return f.app, nil, f.wrong
	}
	c := f.choices
	c.app, c.environ, c.run.script, c.run.args = c.app.Clone(), environ, script, args
	a, p := &c.app, programs{Dir: dir, Key: "-interpreter", Elsewhere: f.Servers.Elsewhere, Unbuilt: f.Servers.Unbuilt}
	if err := f.folder(&c, &p); err != nil {
		return *a, nil, err
	}
	if f.said.before == nil || c.run.serves || f.Connects() {
		err = c.command(p)
	} else {
		warnings, err = f.commandOver(&c, p)
	}
	if err != nil {
		return *a, warnings, err
	}
	warnings = append(warnings, f.said.notes...)
	if c.instances != "" {
		if a.Workers, err = workers(c.instances, cmp.Or(f.Servers.Cores, cgroup.UsableCores("/"))); err != nil {
			return *a, nil, fmt.Errorf("-i: %w", err)
		}
	}
	if slices.ContainsFunc(f.env, isProfile) {
		warnings = append(warnings, "-env with a bare word is for app files; a variable is NAME=value")
	}
	if err := c.variables(slices.DeleteFunc(slices.Clone(f.env), isProfile), f.secretEnv); err != nil {
		return *a, warnings, err
	}
	if c.watching && len(c.watch) == 0 {
		c.watch = []string{"."}
	}
	c.time = c.time && a.Logs.DateFormat == ""
	c.settle(dir)
	if _, err := c.site(dir); err != nil {
		return *a, warnings, err
	}
	a.Mode, a.Order = cmp.Or(a.Mode, spec.ModeAuto), cmp.Or(a.Order, spec.OrderStartFirst)
	return *a, warnings, f.check(*a)
}

// folder finds the one that the workers run in, and where the script may be beside it.
func (f *Flags) folder(c *choices, p *programs) error {
	switch {
	case c.run.cwd != "":
		c.app.Dir = c.path(p.Dir, c.run.cwd)
		if info, err := os.Stat(c.app.Dir); (err != nil || !info.IsDir()) && !f.Servers.Elsewhere {
			return fmt.Errorf("-cwd: there is no folder %s", c.app.Dir)
		}
		p.Other = c.app.Dir
	case f.said.before != nil && !f.Says("cwd"):
		f.follow(c, p.Dir)
		c.app.Dir = f.said.before.Dir
		p.Other = c.app.Dir
	case c.needsNoFolder():
		c.app.Dir = "/"
	default:
		c.app.Dir = p.Dir
	}
	return nil
}

// check refuses what the cluster would refuse.
func (f *Flags) check(a spec.App) error {
	if err := spec.ValidateName(a.Name); err != nil {
		if f.app.Name == "" {
			return fmt.Errorf("%q cannot be the name of an app; give one with -name", a.Name)
		}
		return fmt.Errorf("-%w", err)
	}
	return a.WithDefaults().Validate()
}

// Lay lays the flags that count beside a file over its apps, where the file says nothing.
func (f *Flags) Lay(apps []spec.App) error {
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

// isProfile reports whether a word of -env is the name of a profile, as PM2 takes it there. It says nothing without an app file.
func isProfile(word string) bool {
	return word != "" && strings.Trim(word, "abcdefghijklmnopqrstuvwxyz") == ""
}
