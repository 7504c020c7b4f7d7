package appfile

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"meshnode/store/spec"
)

// appConfig collects the option values of one app, from an app file or from flags. Its methods resolve how the options interact.
type appConfig struct {
	app          spec.App // fields that options set directly
	run          runConfig
	instances    string // a number or "max"; empty if unset
	execMode     string // "fork" or "cluster"; empty if unset
	execute      bool   // execute_command, a synonym for fork mode
	watch        []string
	timestamps   bool
	hasMergeLogs bool     // merge_logs is present, whether true or false
	port         string   // the clients' port or the workers' own
	appendEnv    bool     // append the -env profile to the app's name
	proxied      bool     // connections to all addresses begin with a PROXY protocol header
	pm2          bool     // unset options get PM2's defaults
	environ      []string // the operator's environment

	flagConfig
}

// flagConfig holds the values that only flags can set.
type flagConfig struct {
	env, secretEnv []string // arguments of -env and -secret-env
	watching       bool     // -watch
	flagErr        error    // invalid flag value; reported for a script, ignored with an app file
}

// runConfig holds the raw inputs for the app's command and site.
type runConfig struct {
	script, cwd, interpreter string
	root                     string // folder of the site's static files
	assets                   []assetFolder
	staticOnly               bool   // the app has no program and runs the built-in file server
	spa                      bool   // paths that match no file get the home page
	clientCA                 string // file with the CAs for client certificates
	securityKeyErr           error  // why client_ca, rate_limit or max_body was skipped in a PM2 file
	args, nodeArgs           []string
	sourceMaps, noSourceMaps bool // both false if unset
}

func (c *appConfig) buildCommand(p programs) error {
	if c.app.Service.Connect != "" {
		return c.setPlaceholderCommand()
	}
	if c.run.staticOnly {
		c.fileServer()
		return nil
	}
	p.Interpreter, p.InterpreterArgs, p.Environ = c.run.interpreter, c.run.nodeArgs, c.environ
	p.HasArgs = len(c.run.args) > 0
	found, err := p.Find(c.run.script)
	if err != nil {
		return err
	}
	if c.run.sourceMaps && isNode(found.Command[0]) {
		found.Command = slices.Insert(found.Command, 1, sourceMapsArg)
	}
	c.app.Command = append(found.Command, c.run.args...)
	c.app.Name = cmp.Or(c.app.Name, found.Name)
	return nil
}

// parseWorkers parses a worker count; a result of 0 means one per core. A negative count is relative to cores, and the result applies to
// all servers, even if their core counts differ.
func parseWorkers(arg string, cores int) (int, error) {
	if meansAllCores(arg) {
		return 0, nil
	}
	n, err := strconv.Atoi(arg)
	if err != nil || n > spec.MaxWorkers || n < -spec.MaxWorkers {
		return 0, fmt.Errorf("%q is not a valid number of workers; use 1 to %d, or max for one per CPU core", clip(arg), spec.MaxWorkers)
	}
	if n < 0 {
		n = max(1, cores+n)
	}
	return n, nil
}

func meansAllCores(arg string) bool {
	return strings.EqualFold(arg, "max") || strings.EqualFold(arg, "auto")
}

// deriveSettings completes the app once its command, folder, worker count and addresses are set. Log paths are relative to base.
func (c *appConfig) deriveSettings(base string) {
	if c.proxied {
		c.app.Clients.ProxyProtocol = []string{spec.AllAddresses}
	}
	c.resolveServiceMode()
	c.resolveForkMode()
	if c.pm2 {
		c.applyPM2Defaults()
	}
	c.resolveLogFiles(base)
	c.resolveWatchPaths()
}

// resolveForkMode is the only place that decides whether Node.js workers are standalone processes (PM2's fork mode) or workers of Node's
// cluster module. It follows PM2:
//   - exec_mode fork, or execute_command: fork
//   - exec_mode cluster: cluster
//   - neither: cluster if instances is set, otherwise fork
//
// In meshnode.yaml and on the command line, omitting instances does not imply fork. A mode other than auto (how connections reach the
// workers) disables these rules, but not the -x flag. In every format, cluster-wide singletons and jobs default to fork. A single fork-mode
// worker is replaced stop-first, because two copies of it may be unsafe.
func (c *appConfig) resolveForkMode() {
	a := &c.app
	if !StartsNode(a.Command) {
		a.Process.Fork = false
		return
	}
	if a.Mode == "" || a.Mode == spec.ModeAuto {
		requested := c.execute || c.execMode == "fork"
		a.Process.Fork = a.Process.Fork ||
			requested ||
			(c.execMode == "" &&
				((c.instances == "" && c.pm2) || exitsWhenIdle(*a)))
	}
	if a.Order == "" && a.Process.Fork && a.Workers == 1 {
		a.Order = spec.OrderStopFirst
	}
}

// exitsWhenIdle reports whether a Node.js app should exit when it runs out of work. A cluster worker's IPC channel would prevent that.
func exitsWhenIdle(a spec.App) bool {
	return a.Placement.Total == 1 || (a.Restart.Cron != "" && a.Restart.Off)
}

func (c *appConfig) applyPM2Defaults() {
	c.app.Process.StopSignal = cmp.Or(c.app.Process.StopSignal, "SIGINT")
	c.app.Process.PM2 = true
	if c.run.noSourceMaps { // use PM2's own variable
		if c.app.Env == nil {
			c.app.Env = map[string]string{}
		}
		c.app.Env["disable_source_map_support"] = "true"
	}
}

// resolveWatchPaths makes the watched paths absolute. A leading "!" excludes a path.
func (c *appConfig) resolveWatchPaths() {
	r := &c.app.Restart
	for _, w := range c.watch {
		path, excluded := strings.CutPrefix(w, "!")
		path = c.absPath(c.app.Dir, path)
		switch {
		case !excluded:
			r.Watch = append(r.Watch, path)
		case len(r.IgnoreWatch) == 0:
			r.IgnoreWatch = []string{".*", path} // keep the default of ignoring hidden files
		default:
			r.IgnoreWatch = append(r.IgnoreWatch, path)
		}
	}
}

func (c *appConfig) resolveLogFiles(base string) {
	l := &c.app.Logs
	if c.timestamps {
		l.DateFormat = "YYYY-MM-DDTHH:mm:ss"
	}
	hasFile := false
	for _, p := range []*string{&l.Out, &l.Err, &l.Both} {
		if *p != "" {
			*p = c.absPath(base, *p)
			hasFile = hasFile || *p != devNull
		}
	}
	if hasFile && !l.Merge && c.pm2 {
		c.numberLogs()
	}
}

// logNumberSuffix matches a number in a log file name, which PM2 replaces with the worker's number.
var logNumberSuffix = regexp.MustCompile(`-[0-9]+\.log$`)

// numberLogs decides whether each worker gets a numbered log file, as PM2 does for .log files in cluster mode or with numeric instances.
func (c *appConfig) numberLogs() {
	l := &c.app.Logs
	multiWorker := c.execMode == "cluster" || (c.instances != "" && c.app.Workers != 0)
	for _, p := range []string{l.Out, l.Err, l.Both} {
		if (!c.hasMergeLogs && !multiWorker) ||
			(p != "" && p != devNull && !strings.HasSuffix(p, ".log")) {
			l.Exact = true
			return
		}
	}
	for _, p := range []*string{&l.Out, &l.Err, &l.Both} {
		*p = logNumberSuffix.ReplaceAllString(*p, ".log")
	}
}

// absPath resolves p against base, and expands "~" to the operator's home directory.
func (c *appConfig) absPath(base, p string) string {
	if rest, ok := strings.CutPrefix(p, "~"); ok && (rest == "" || rest[0] == '/') {
		if home := variable(c.environ, "HOME"); home != "" {
			return filepath.Join(home, rest)
		}
	}
	if filepath.IsAbs(p) {
		return filepath.Clean(p)
	}
	return filepath.Join(base, p)
}
