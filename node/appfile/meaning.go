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

// choices are what the options of an app say, in a file or on a command line. What they mean together is worked out here, for both.
type choices struct {
	app       spec.App // what options set straight away
	run       run
	instances string // a number, or max; empty = not said
	execMode  string // fork or cluster; empty = not said
	execute   bool   // execute_command, which is another word for fork
	watch     []string
	time      bool
	mergeSaid bool
	port      string   // of clients, or of the workers
	appendEnv bool     // the name of -env stands behind that of the app
	proxied   bool     // connections to all addresses begin with a PROXY protocol header
	pm2       bool     // what is not said is as PM2 has it
	environ   []string // the operator's environment

	typed
}

// typed is what flags alone say.
type typed struct {
	env, secretEnv []string // variables
	watching       bool     // -watch
	wrong          error    // what is wrong with a flag that counts for a script alone
}

// run is what a worker's command is made of.
type run struct {
	script, cwd, interpreter string
	root                     string // folder with files of a site
	assets                   []assetFolder
	serves                   bool   // files are all that the app has: a server of ours has them
	single                   bool   // its paths without a file get the home page
	clientCA                 string // file with the authorities of clients
	unreadGuard              error  // why a key that guards a site was passed over in a file for PM2
	args, nodeArgs           []string
	sourceMaps, noSourceMaps bool // both false = not said
}

// command makes the argument vector, and the name that an app without one has.
func (c *choices) command(p programs) error {
	if c.app.Service.Connect != "" {
		return c.placeholder()
	}
	if c.run.serves {
		c.fileServer()
		return nil
	}
	p.Interpreter, p.InterpreterArgs, p.Environ = c.run.interpreter, c.run.nodeArgs, c.environ
	found, err := p.Find(c.run.script)
	if err != nil {
		return err
	}
	if c.run.sourceMaps && isNode(found.Command[0]) {
		found.Command = slices.Insert(found.Command, 1, sourceMaps)
	}
	c.app.Command = append(found.Command, c.run.args...)
	c.app.Name = cmp.Or(c.app.Name, found.Name)
	return nil
}

// workers reads a number of workers; 0 is one per core. Cores differ between servers and a number does not: a negative one is taken from the
// cores given, for all servers.
func workers(word string, cores int) (int, error) {
	if meansAllCores(word) {
		return 0, nil
	}
	n, err := strconv.Atoi(word)
	if err != nil || n > spec.MaxWorkers || n < -spec.MaxWorkers {
		return 0, fmt.Errorf("%q is no number of workers; give 1 to %d, or max for one per core", clip(word), spec.MaxWorkers)
	}
	if n < 0 {
		n = max(1, cores+n)
	}
	return n, nil
}

func meansAllCores(word string) bool {
	return strings.EqualFold(word, "max") || strings.EqualFold(word, "auto")
}

// settle works out what is left once the app has its command, folder, workers and addresses. Paths of log files start at base.
func (c *choices) settle(base string) {
	if c.proxied {
		c.app.Clients.ProxyProtocol = []string{spec.AllAddresses}
	}
	c.settleService()
	c.fork()
	if c.pm2 {
		c.likePM2()
	}
	c.logs(base)
	c.watched()
}

// fork decides which Node.js app is a program of its own, as in PM2's fork mode, and which a worker of Node's cluster. It is the one place that
// does, and follows PM2:
//
//	exec_mode, execute_command   instances          runs as
//	fork, true                   any                a program of its own; each worker is one
//	cluster                      any                a worker of Node's cluster
//	-                            none               a program of its own
//	-                            a number, or max   a worker of Node's cluster
//
// Where PM2 is no example, in meshnode.yaml and on the command line, only the word fork makes a program of its own. So it is with the key mode,
// which says how connections reach the workers; the flag -x holds beside -mode too. Everywhere, what runs once in the cluster or by the clock is
// one. A single program of its own is replaced stop-first, as it may be one that must not run twice.
func (c *choices) fork() {
	a := &c.app
	if !StartsNode(a.Command) {
		a.Process.Fork = false
		return
	}
	if a.Mode == "" || a.Mode == spec.ModeAuto {
		said := c.execute || c.execMode == "fork"
		a.Process.Fork = a.Process.Fork || said || c.execMode == "" && (c.instances == "" && c.pm2 || endsByItself(*a))
	}
	if a.Order == "" && a.Process.Fork && a.Workers == 1 {
		a.Order = spec.OrderStopFirst
	}
}

// endsByItself reports whether a Node.js app ends when it has nothing left to do, which a worker of Node's cluster does not: its channel keeps it.
func endsByItself(a spec.App) bool {
	return a.Placement.Total == 1 || a.Restart.Cron != "" && a.Restart.Off
}

// likePM2 is what PM2 does without being told.
func (c *choices) likePM2() {
	c.app.Process.StopSignal = cmp.Or(c.app.Process.StopSignal, "SIGINT")
	c.app.Process.PM2 = true
	if c.run.noSourceMaps { // by the variable that PM2 has for it
		if c.app.Env == nil {
			c.app.Env = map[string]string{}
		}
		c.app.Env["disable_source_map_support"] = "true"
	}
}

// watched settles what is watched. "!" before a path takes it out again.
func (c *choices) watched() {
	r := &c.app.Restart
	for _, w := range c.watch {
		path, out := strings.CutPrefix(w, "!")
		path = c.path(c.app.Dir, path)
		switch {
		case !out:
			r.Watch = append(r.Watch, path)
		case len(r.IgnoreWatch) == 0:
			r.IgnoreWatch = []string{".*", path} // without any, hidden files are ignored
		default:
			r.IgnoreWatch = append(r.IgnoreWatch, path)
		}
	}
}

// logs settles where the app's own log files are, and how their lines begin.
func (c *choices) logs(base string) {
	l := &c.app.Logs
	if c.time {
		l.DateFormat = "YYYY-MM-DDTHH:mm:ss"
	}
	named := false
	for _, p := range []*string{&l.Out, &l.Err, &l.Both} {
		if *p != "" {
			*p = c.path(base, *p)
			named = named || *p != nowhere
		}
	}
	if named && !l.Merge && c.pm2 {
		c.numberLogs()
	}
}

// ownNumber is the number that PM2 puts that of the worker in the place of.
var ownNumber = regexp.MustCompile(`-[0-9]+\.log$`)

// numberLogs decides whether each worker has a file of its own, whose name bears its number. PM2 has it so for .log files of apps whose
// instances are a number, or that run in its cluster mode.
func (c *choices) numberLogs() {
	l := &c.app.Logs
	several := c.execMode == "cluster" || c.instances != "" && c.app.Workers != 0
	for _, p := range []string{l.Out, l.Err, l.Both} {
		if !c.mergeSaid && !several || p != "" && p != nowhere && !strings.HasSuffix(p, ".log") {
			l.Exact = true
			return
		}
	}
	for _, p := range []*string{&l.Out, &l.Err, &l.Both} {
		*p = ownNumber.ReplaceAllString(*p, ".log")
	}
}

// path makes a path absolute. "~" is the operator's home.
func (c *choices) path(base, p string) string {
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
