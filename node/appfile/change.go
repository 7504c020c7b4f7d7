package appfile

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/store/spec"
)

// Flags change an app that is there: what they do not mention stays as it is.

// spoken is what a command line says, and of what.
type spoken struct {
	typed  []typedFlag          // typed are its flags, in their order.
	also   []func(*Flags) error // also is what a verb has said beside them.
	notes  []Warning            // notes are the warnings about values that were read as PM2 reads them.
	before *spec.App            // before is the app that they change; nil = they make a new one.

	overrides bool // overrides: the flags of OverrideFlags count beside a file.
}

// typedFlag is a flag as it stands on the command line.
type typedFlag struct{ name, word string }

// noted is the value of a flag that keeps what was typed.
type noted struct {
	flag.Value
	name    string
	to      *spoken
	convert conversion // nil for a flag that PM2 does not have
}

func (n *noted) Set(word string) error {
	if n.convert != nil && word != "" && !n.IsBoolFlag() {
		v, warning := n.convert(value{kind: text, word: word})
		if warning != "" {
			n.to.notes = append(n.to.notes, Warning("-"+n.name+": "+warning))
		}
		if word = v.word; v.kind == list {
			word = v.jsString()
		}
	}
	n.to.typed = append(n.to.typed, typedFlag{n.name, word})
	return n.Value.Set(word)
}

// IsBoolFlag implements what package flag asks of flags without a value.
func (n *noted) IsBoolFlag() bool {
	b, ok := n.Value.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}

// Changing returns the same flags as a change of an app. Its paths must exist on this machine.
func (f *Flags) Changing(app spec.App) (*Flags, error) {
	out := NewFlags(flag.NewFlagSet("", flag.ContinueOnError))
	app = app.Clone()
	out.Servers, out.instances, out.said.before = f.Servers, "", &app
	out.app = settled(app)
	for _, t := range f.said.typed {
		if err := out.set.Set(t.name, t.word); err != nil {
			return nil, fmt.Errorf("-%s: %w", t.name, err)
		}
	}
	for _, say := range f.said.also {
		if err := say(out); err != nil {
			return nil, err
		}
	}
	out.forget()
	return out, nil
}

// Says reports whether an option stands on the command line, by any name of its flag.
func (f *Flags) Says(name string) bool {
	names := namesOf(name)
	return slices.ContainsFunc(f.said.typed, func(t typedFlag) bool { return slices.Contains(names, t.name) })
}

// namesOf are all names of the option that a flag sets, the usual one first; nil where there is none.
func namesOf(flag string) []string {
	for _, o := range Options() {
		if names := strings.Fields(o.Flags); slices.Contains(names, flag) {
			return names
		}
	}
	return nil
}

// follow has an app go along to another folder, where its script is named in one that has nothing to do with the app's. Its variables stay: they may name its data.
func (f *Flags) follow(c *choices, dir string) {
	path, was := c.path(dir, c.run.script), f.said.before.Dir
	info, err := os.Stat(path)
	if c.run.script == "" || err != nil || !info.Mode().IsRegular() || Within(was, path) || Within(dir, was) {
		return
	}
	now := f.said.before.Moved(was, dir)
	c.app.Restart.Watch, c.app.Web = c.app.Moved(was, dir).Restart.Watch, c.app.Moved(was, dir).Web
	f.said.before.Dir, f.said.before.Command = now.Dir, now.Command
}

// Within reports whether a path is a folder or in it.
func Within(dir, path string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}

// settled is an app without what follows from its other options: that is worked out anew, as they may change.
func settled(a spec.App) spec.App {
	a = a.Clone()
	a.Stopped, a.Standing = false, spec.Standing{}
	alone := a.Process.Fork && a.Order == spec.OrderStopFirst
	if a.Placement.Total == 1 || a.Process.Fork && a.Workers == 1 || a.Order == spec.OrderRestart {
		a.Order = ""
	}
	if alone && a.Timeouts.Drain == spec.DefaultAloneDrainSeconds {
		a.Timeouts.Drain = 0
	}
	if !a.Process.PM2 && StartsNode(a.Command) && endsByItself(a) {
		a.Process.Fork = false
	}
	return a
}

// forget drops what the app has of options that are worked out from others, where they were typed.
func (f *Flags) forget() {
	a := &f.app
	if f.Says("watch") {
		a.Restart.Watch = nil
	}
	if f.Says("proxy-protocol") {
		a.Clients.ProxyProtocol = nil
	}
	if f.Says("client-ca") {
		a.Web.ClientCA = ""
	}
	if f.Says("root") {
		a.Web.Root = ""
	}
	if f.Says("assets") {
		a.Web.Assets.Folders = nil
	}
	if f.Says("time") && !f.time {
		a.Logs.DateFormat = ""
	}
	if a.Placement.Total == 0 && !f.Says("pinned") {
		a.Placement.Pinned = false // it means nothing without
	}
}

// parts are a command as its options say it.
type parts struct {
	by     string   // by runs the script; empty = the script is a program.
	byArgs []string // byArgs stand between the two.
	script string
	args   []string
}

// partsOf takes a command apart at its script; ok is false where that does not stand in it. Without one it is the first that can be a script of Node.js.
func partsOf(command []string, script string) (p parts, ok bool) {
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
		if at == 0 && len(command) > 1 { // node itself has a whole path
			inner, ok := partsOf(append([]string{"node"}, command[1:]...), "")
			inner.by = command[0]
			return inner, ok
		}
	}
	if at < 0 {
		return p, false
	}
	p = parts{script: command[at], args: command[at+1:]}
	if at > 0 {
		p.by, p.byArgs = command[0], command[1:at]
	}
	return p, true
}

// takesValue reports whether the word behind an argument of Node.js is its value, and may be a path.
func takesValue(arg string) bool {
	return slices.Contains([]string{"-r", "--require", "--import", "--loader", "--experimental-loader", "--env-file", "--env-file-if-exists"}, arg)
}

const sourceMaps = "--enable-source-maps"

// commandOver makes the command of an app that is there: the script, what runs it and the arguments of both are options, and stay where they are not mentioned.
// Another script begins without the arguments of the one before.
func (f *Flags) commandOver(c *choices, p programs) (warnings []Warning, err error) {
	r, old := &c.run, f.said.before.Command
	runs := f.Says("interpreter") || f.Says("node-args") || f.Says("source-map-support")
	if r.script == "" && !runs && r.args == nil {
		c.app.Command = slices.Clone(old)
		return nil, nil
	}
	if r.script == "" {
		was, ok := partsOf(old, "")
		if !ok {
			return nil, fmt.Errorf("%s runs %s; name the script too, so that its arguments can be told from it", f.said.before.Name, clip(strings.Join(old, " ")))
		}
		r.script = was.script
	}
	p.Interpreter, p.InterpreterArgs, p.Environ = r.interpreter, r.nodeArgs, c.environ
	found, err := p.Find(r.script)
	if err != nil {
		return nil, err
	}
	was, same := partsOf(old, found.Script)
	if !same {
		was, _ = partsOf(old, "")
		if len(was.args) > 0 && r.args == nil {
			warnings = append(warnings, Warning(fmt.Sprintf("%s runs another script now, without the arguments of the one before, %s; give them behind --", f.said.before.Name, clip(strings.Join(was.args, " ")))))
		}
	}
	if same || isNode(found.Command[0]) && was.by != "" && isNode(was.by) {
		if !f.Says("interpreter") {
			if r.interpreter = was.by; was.by == "" {
				r.interpreter = none
			}
		}
		if !f.Says("source-map-support") {
			r.sourceMaps = slices.Contains(was.byArgs, sourceMaps)
		}
		if !f.Says("node-args") {
			r.nodeArgs = slices.DeleteFunc(slices.Clone(was.byArgs), func(arg string) bool { return arg == sourceMaps })
		}
	}
	if same && r.args == nil {
		r.args = was.args
	}
	return warnings, c.command(p)
}

// beside are the flags that count beside an app file, and say what an app is from then on.
func beside() []string { return []string{"namespace", "user", "group", "watch", "ignore-watch"} }

// Typed are the flags beside an app file that hold for its apps, "user=www-data": the flags of this command line, and earlier ones that it does not override.
func (f *Flags) Typed(before []string) (out []string) {
	for _, word := range before {
		if name, _, _ := strings.Cut(word, "="); f == nil || !f.Says(name) {
			out = append(out, word)
		}
	}
	if f == nil {
		return out
	}
	for _, t := range f.said.typed {
		name := namesOf(t.name)[0]
		if !slices.Contains(beside(), name) {
			continue
		}
		out = slices.DeleteFunc(out, func(word string) bool { return strings.HasPrefix(word, name+"=") }) // the last one counts
		if t.word != "" && t.word != "false" {
			out = append(out, name+"="+t.word)
		}
	}
	return out
}

// LayTyped lays flags of former command lines over an app of a file, where that says nothing.
func LayTyped(app *spec.App, typed []string) error {
	if len(typed) == 0 { // declaring all flags for each app would be most of the cost of plan
		return app.WithDefaults().Validate()
	}
	f := NewFlags(flag.NewFlagSet("", flag.ContinueOnError))
	for _, word := range typed {
		if name, value, _ := strings.Cut(word, "="); slices.Contains(beside(), name) {
			if err := f.set.Set(name, value); err != nil {
				return fmt.Errorf("-%s: %w", name, err)
			}
		}
	}
	if app.Process.User != "" {
		f.app.Process.User = ""
	}
	if app.Process.Group != "" {
		f.app.Process.Group = ""
	}
	all := []spec.App{*app}
	err := f.Lay(all)
	*app = all[0]
	return err
}
