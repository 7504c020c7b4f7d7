package appfile

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// This file applies flags to an existing app. Options that the flags do not mention keep their values.

// flagRecord records a command line so that it can be replayed on an existing app.
type flagRecord struct {
	flags    []rawFlag            // in command-line order
	calls    []func(*Flags) error // calls of Serve and SetWatchFolder that the command made
	warnings []Warning            // about values that were converted as in PM2
	oldApp   *spec.App            // the app being changed; nil for a new app

	canOverride bool // see AllowOverrides
}

type rawFlag struct{ name, arg string }

type recordingValue struct {
	flag.Value
	name    string
	record  *flagRecord
	convert conversion // nil for a flag that PM2 does not have
}

func (r *recordingValue) Set(arg string) error {
	if r.convert != nil && arg != "" && !r.IsBoolFlag() {
		v, warning := r.convert(value{kind: text, word: arg})
		if warning != "" {
			r.record.warnings = append(r.record.warnings, Warning("-"+r.name+": "+warning))
		}
		if arg = v.word; v.kind == list {
			arg = v.jsString()
		}
	}
	r.record.flags = append(r.record.flags, rawFlag{r.name, arg})
	return r.Value.Set(arg)
}

// IsBoolFlag tells package flag whether the wrapped flag takes no argument.
func (r *recordingValue) IsBoolFlag() bool {
	b, ok := r.Value.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}

// replayOn returns a copy of the flags that changes app instead of creating a new one. The app's paths must exist on this machine.
func (f *Flags) replayOn(app spec.App) (*Flags, error) {
	out := NewFlags(flag.NewFlagSet("", flag.ContinueOnError))
	app = app.Clone()
	out.Servers, out.instances, out.record.oldApp = f.Servers, "", &app
	out.app = withoutDerived(app)
	if err := f.replayInto(out); err != nil {
		return nil, err
	}
	out.clearReplaced()
	return out, nil
}

// Clone returns a copy of the flags that can be added to.
func (f *Flags) Clone() *Flags {
	out := NewFlags(flag.NewFlagSet("", flag.ContinueOnError))
	out.flagErr = cmp.Or(f.replayInto(out), f.flagErr)
	out.Servers, out.record.warnings = f.Servers, f.record.warnings
	return out
}

func (f *Flags) replayInto(out *Flags) error {
	for _, t := range f.record.flags {
		if err := out.set.Set(t.name, t.arg); err != nil {
			return fmt.Errorf("-%s: %w", t.name, err)
		}
	}
	for _, call := range f.record.calls {
		if err := call(out); err != nil {
			return err
		}
	}
	return nil
}

// IsSet reports whether the named flag, or an alias of it, was given on the command line.
func (f *Flags) IsSet(name string) bool {
	names := flagAliases(name)
	return slices.ContainsFunc(f.record.flags, func(t rawFlag) bool { return slices.Contains(names, t.name) })
}

// IsReset reports whether a flag was given an empty value.
func (f *Flags) IsReset(name string) bool {
	names := flagAliases(name)
	return slices.ContainsFunc(f.record.flags, func(t rawFlag) bool { return t.arg == "" && slices.Contains(names, t.name) })
}

// flagAliases returns all names of a flag, the canonical one first, or nil if the flag is unknown.
func flagAliases(flag string) []string {
	for _, o := range Options() {
		if names := strings.Fields(o.Flags); slices.Contains(names, flag) {
			return names
		}
	}
	return nil
}

// relocateApp moves the existing app to dir if the given script is outside the app's folder and dir does not contain that folder.
// Environment variables are not rewritten, because they may point to the app's data.
func (f *Flags) relocateApp(c *appConfig, dir string) {
	path, oldDir := c.absPath(dir, c.run.script), f.record.oldApp.Dir
	info, err := os.Stat(path)
	if c.run.script == "" ||
		err != nil ||
		!info.Mode().IsRegular() ||
		IsWithin(oldDir, path) ||
		IsWithin(dir, oldDir) {
		return
	}
	moved := f.record.oldApp.MovePaths(oldDir, dir)
	c.app.Restart.Watch, c.app.Web = c.app.MovePaths(oldDir, dir).Restart.Watch, c.app.MovePaths(oldDir, dir).Web
	f.record.oldApp.Dir, f.record.oldApp.Command = moved.Dir, moved.Command
}

// IsWithin reports whether path is dir or lies below it.
func IsWithin(dir, path string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}

// withoutDerived returns a copy of a without its run state and without settings derived from other options, which the flags may change.
func withoutDerived(a spec.App) spec.App {
	a = a.Clone()
	a.Stopped, a.Standing = false, spec.Standing{} // Standing: state that the cluster maintains
	singleFork := a.Process.Fork && a.Order == spec.OrderStopFirst
	if a.Placement.Total == 1 ||
		(a.Process.Fork && a.Workers == 1) ||
		a.Order == spec.OrderRestart {
		a.Order = ""
	}
	if singleFork && a.Timeouts.Drain == spec.DefaultAloneDrainSeconds { // the default for a single fork-mode worker
		a.Timeouts.Drain = 0
	}
	if !a.Process.PM2 && StartsNode(a.Command) && exitsWhenIdle(a) {
		a.Process.Fork = false
	}
	return a
}

// clearReplaced clears the app's fields that will be recomputed from flags on this command line.
func (f *Flags) clearReplaced() {
	a := &f.app
	if f.IsSet("watch") {
		a.Restart.Watch = nil
	}
	if f.IsSet("proxy-protocol") {
		a.Clients.ProxyProtocol = nil
	}
	if f.IsSet("client-ca") {
		a.Web.ClientCA = ""
	}
	if f.IsSet("root") {
		a.Web.Root = ""
	}
	if f.IsSet("assets") {
		a.Web.Assets.Folders = nil
	}
	if f.IsSet("time") && !f.timestamps {
		a.Logs.DateFormat = ""
	}
	if a.Placement.Total == 0 && !f.IsSet("pinned") {
		a.Placement.Pinned = false // pinning requires a total
	}
}

type commandParts struct {
	interp string   // interpreter; empty if the script is executed directly
	byArgs []string // the interpreter's arguments
	script string
	args   []string
}

// splitCommand splits command at script; ok is false if script is not part of it. If script is empty and the command runs Node.js, the
// script is the first absolute path that is not the value of a Node.js option.
func splitCommand(command []string, script string) (p commandParts, ok bool) {
	at := slices.Index(command, script)
	if script == "" && isNode(command[0]) {
		at = slices.IndexFunc(command, filepath.IsAbs)
		for at > 0 && at+1 < len(command) && takesValue(command[at-1]) {
			next := slices.IndexFunc(command[at+1:], filepath.IsAbs)
			if next < 0 {
				return p, false
			}
			at += 1 + next
		}
		if at == 0 && len(command) > 1 { // node itself is given by an absolute path
			inner, ok := splitCommand(append([]string{"node"}, command[1:]...), "")
			inner.interp = command[0]
			return inner, ok
		}
	}
	if at < 0 {
		return p, false
	}
	p = commandParts{script: command[at], args: command[at+1:]}
	if at > 0 {
		p.interp, p.byArgs = command[0], command[1:at]
	}
	return p, true
}

// takesValue reports whether a Node.js option is followed by a value that may be a path.
func takesValue(arg string) bool {
	return slices.Contains([]string{"-r", "--require", "--import", "--loader", "--experimental-loader", "--env-file",
		"--env-file-if-exists"}, arg)
}

const sourceMapsArg = "--enable-source-maps"

// updateCommand rebuilds the command of an existing app. The script, the interpreter and the arguments of each are kept unless the command
// line sets them. A different script does not inherit the previous script's arguments.
func (f *Flags) updateCommand(c *appConfig, p programs) (warnings []Warning, err error) {
	r, old := &c.run, f.record.oldApp.Command
	interpChanged := f.IsSet("interpreter") || f.IsSet("node-args") || f.IsSet("source-map-support")
	if r.script == "" && !interpChanged && r.args == nil {
		c.app.Command = slices.Clone(old)
		return nil, nil
	}
	if r.script == "" {
		prev, ok := splitCommand(old, "")
		if !ok {
			return nil, fmt.Errorf("%s runs %s; name the script too, to separate it from its arguments", f.record.oldApp.Name,
				clip(strings.Join(old, " ")))
		}
		r.script = prev.script
	}
	p.Interpreter, p.InterpreterArgs, p.Environ = r.interpreter, r.nodeArgs, c.environ
	found, err := p.Find(r.script)
	if err != nil {
		return nil, err
	}
	prev, sameScript := splitCommand(old, found.Script)
	if !sameScript {
		prev, _ = splitCommand(old, "")
		if len(prev.args) > 0 && r.args == nil {
			warnings = append(warnings,
				Warning(fmt.Sprintf("%s now runs a different script, without the previous arguments %s; to keep them, add them after --",
					f.record.oldApp.Name, clip(strings.Join(prev.args, " ")))))
		}
	}
	if sameScript ||
		(isNode(found.Command[0]) && prev.interp != "" && isNode(prev.interp)) {
		if !f.IsSet("interpreter") {
			if r.interpreter = prev.interp; prev.interp == "" {
				r.interpreter = none
			}
		}
		if !f.IsSet("source-map-support") {
			r.sourceMaps = slices.Contains(prev.byArgs, sourceMapsArg)
		}
		if !f.IsSet("node-args") {
			r.nodeArgs = slices.DeleteFunc(slices.Clone(prev.byArgs), func(arg string) bool { return arg == sourceMapsArg })
		}
	}
	if sameScript && r.args == nil {
		r.args = prev.args
	}
	return warnings, c.buildCommand(p)
}
