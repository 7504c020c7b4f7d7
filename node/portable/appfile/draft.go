package appfile

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"meshnode/store/spec"
)

// draft is an app of a file while its keys are read.
type draft struct {
	appConfig
	file   *file
	line   int
	label  string // names the app in messages
	failed bool

	profile profile
}

// app reads one app; ok is false when it has a problem, which is noted.
func (f *file) app(v value, index int) (_ spec.App, ok bool) {
	d := &draft{file: f, line: v.line, label: fmt.Sprintf("number %d", index+1), appConfig: appConfig{pm2: !f.own(), environ: f.Environ}}
	if v.kind != object {
		d.problem(v.line, "", fmt.Errorf("must be an object, not %s", v.kind))
		return d.app, false
	}
	if name, ok := v.get("name"); ok && name.kind == text && name.word != "" {
		d.label = clip(name.word)
	}
	var err error
	if d.profile.name, err = f.selectProfile(v); err != nil {
		d.problem(v.line, "", err)
		return d.app, false
	}
	d.readKeys(v)
	if !d.failed {
		d.finish()
	}
	return d.app, !d.failed
}

// problem notes what is wrong with a key.
func (d *draft) problem(line int, key string, err error) {
	d.failed = true
	if line == 0 {
		line = d.line
	}
	if key != "" {
		key = clip(key) + ": "
	}
	for _, one := range strings.Split(err.Error(), "\n") {
		if one != err.Error() {
			err = errors.New(one)
		}
		d.file.problems = append(d.file.problems, fmt.Errorf("%s: app %s: %s%w", d.file.place(line), d.label, key, err))
	}
}

func (d *draft) warnOnce(text string) { d.file.warnOnce(text) }

// finish makes the app of what the keys say.
func (d *draft) finish() {
	if err := d.applyProfile(); err != nil {
		d.problem(d.profile.vars.line, "env_"+d.profile.name, err)
	}
	d.app.Dir = d.findWorkDir()
	if err := d.program(); err != nil {
		d.problem(0, "script", err)
		return
	}
	if d.appendEnv && d.profile.name != "" {
		d.app.Name += "-" + d.profile.name
	}
	d.label = clip(d.app.Name)
	if err := d.countWorkers(); err != nil {
		d.problem(0, "instances", err)
	}
	if err := d.clients(); err != nil {
		d.problem(0, "port", err)
	}
	d.limitToOneRun()
	d.deriveSettings(d.app.Dir)
	dropped, err := d.site(d.app.Dir)
	if err != nil {
		d.problem(0, "", err)
	}
	for _, key := range dropped {
		d.file.ignore(key)
	}
	if d.failed {
		return
	}
	d.checkJob()
	if d.needsNoFolder() {
		d.app.Dir = "/"
	}
	if err := d.app.WithDefaults().Validate(); err != nil {
		d.problem(0, "", err)
	}
}

// program finds what the script and its interpreter are. Relative names start at the app's folder.
func (d *draft) program() error {
	r := &d.run
	r.staticOnly = r.script == "" && r.root != "" || r.script == "serve" && !existsIn(d.app.Dir, r.script) && d.pm2
	if r.script == "" && !r.staticOnly && d.app.Service.Connect == "" {
		return errors.New("missing: name the script or program to run")
	}
	if r.staticOnly && r.script == "serve" && len(r.args) > 0 {
		d.warnOnce(`script "serve" is the built-in file server, as in PM2, and ignores args: it serves PM2_SERVE_PATH, or else the app's whole folder; ` +
			`use the keys root and port instead, or node_modules/.bin/serve for the npm package`)
	}
	if strings.HasPrefix(r.script, "~") {
		r.script = d.absPath(d.app.Dir, r.script)
	}
	if strings.Contains(r.interpreter, "/") && !existsIn(d.app.Dir, r.interpreter) {
		r.interpreter = d.absPath(d.file.baseDirs()[0], r.interpreter)
	}
	return d.buildCommand(programs{Dir: d.app.Dir, Key: "interpreter", AnyScript: d.pm2, Elsewhere: d.file.Cluster.Elsewhere,
		Unbuilt: d.file.Cluster.Unbuilt})
}

// countWorkers has one worker where the file says nothing, as PM2 has it.
func (d *draft) countWorkers() (err error) {
	if d.instances == "" {
		d.app.Workers = 1
		return nil
	}
	d.app.Workers, err = parseWorkers(d.instances, d.file.Cores)
	if strings.HasPrefix(d.instances, "-") && d.app.Workers > 0 {
		d.warnOnce(fmt.Sprintf("instances: %s means %d on this server, so every server runs %d", d.instances, d.app.Workers, d.app.Workers))
	}
	return err
}

// limitToOneRun has a job or step of meshnode's own file run once in the cluster, unless the file counts its workers.
func (d *draft) limitToOneRun() {
	a := &d.app
	hasClients := len(a.Listen) > 0 || a.Web.IsSite() || a.Web.IsHTTP() || !a.Service.IsZero()
	if !d.pm2 && a.Restart.Off && !hasClients && d.instances == "" && a.Placement.Total == 0 {
		a.Placement.Total = 1
	}
}

// clients finds the addresses of clients, and how workers that may listen themselves are replaced.
func (d *draft) clients() error {
	node := StartsNode(d.app.Command)
	port := d.port
	if port == "" && !node && d.serves(d.app.Env["PORT"]) { // such a program is told another port, and clients connect to this one
		port = d.app.Env["PORT"]
	}
	switch {
	case port == "":
	case spec.ValidateListen(address(port)) != nil:
		return fmt.Errorf("%q is not a port from 1 to 65535", clip(port))
	case node && (d.pm2 || d.app.Process.IncrementVar == "PORT"): // which the workers ask for themselves
		if d.app.Env == nil {
			d.app.Env = map[string]string{}
		}
		d.app.Env["PORT"] = port
	case len(d.app.Listen) == 0:
		d.app.Listen = []string{address(port)}
	}
	if d.app.Order == "" && !node && len(d.app.Listen) == 0 && d.app.Service.Connect == "" {
		d.app.Order = spec.OrderStopFirst // it may hold a port of its own, which two cannot
	}
	return nil
}

// serves reports whether a PORT in env, of a program that is not Node.js, is the port of its clients. In PM2's files it is a variable like others: one env is
// handed to all apps, and programs have the port in their arguments too. There it is only where mode says so, or the app runs that way already.
func (d *draft) serves(port string) bool {
	_, err := strconv.ParseUint(port, 10, 16)
	said := !d.pm2 || d.app.Mode == spec.ModePort || d.app.Mode == spec.ModeSocket
	return err == nil && (said || slices.Contains(d.file.Cluster.Clients[d.app.Name], address(port)))
}
