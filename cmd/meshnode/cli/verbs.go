package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/connect"
	"meshnode/cmd/meshnode/deploy/release"
	"meshnode/cmd/meshnode/local"
	"meshnode/cmd/meshnode/servers/setup"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/config"
	"meshnode/store/spec"
)

// verb is one word of the command line.
type verb struct {
	name     string
	aliases  []string
	args     string   // what follows it, as help shows it
	brief    string   // what it does, for the list of verbs
	more     []string // further lines for its own help
	examples []string
	groups   func() []flagGroup // how its help lists its flags; nil = all below each other
	declare  func(fs *flag.FlagSet) action

	needsNode bool // the portable client refuses it
}

// action carries out a verb once its flags are parsed.
type action func(ctx context.Context, c *console, in input) error

// input is what the command line holds beside flags.
type input struct {
	args  []string
	after []string // behind "--"
}

// verbs returns every verb, in the order of the man page.
func verbs() []verb {
	return []verb{
		runVerb(), startVerb(), deployVerb(), serveVerb(), listVerb(), statusVerb(), topVerb(), dashboardVerb(), eventsVerb(),
		routesVerb(), doctorVerb(), describeVerb(), explainVerb(), logsVerb(), flushVerb(), reloadLogsVerb(), reloadVerb(),
		restartVerb(),
		changeVerb(), releasesVerb(), promoteVerb(), rollbackVerb(), scaleVerb(), stopVerb(), deleteVerb(), envVerb(),
		execVerb(), purgeVerb(), dataVerb(), dbVerb(), previewVerb(), pidVerb(), signalVerb(), resetVerb(),
		initVerb(), importVerb(), validateVerb(), planVerb(), applyVerb(), startupVerb(), unstartupVerb(), membersVerb(), admitVerb(),
		tokenVerb(), keyVerb(), certVerb(), hostVerb(), setVerb(), auditVerb(), operatorVerb(), contextVerb(), whoamiVerb(),
		serverVerb(), isolateVerb(), drainVerb(), leaveVerb(), forceLeaveVerb(), upgradeVerb(), snapshotVerb(), recoverVerb(),
		keygenVerb(), completionVerb(), versionVerb(), helpVerb(), killVerb(), jlistVerb(), saveVerb(), resurrectVerb(),
	}
}

func findVerb(word string) (verb, bool) {
	for _, v := range verbs() {
		if v.name == word || slices.Contains(v.aliases, word) {
			return v, true
		}
	}
	return verb{}, false
}

// dispatch finds the verb of the command line, or runs the node when there is none.
func (c *console) dispatch(ctx context.Context, args []string) error {
	if len(args) > 0 && slices.Contains([]string{"-h", "-help", "--help"}, args[0]) {
		return c.helpOverview(false)
	}
	if len(args) > 0 && slices.Contains([]string{"-v", "-version", "--version"}, args[0]) {
		args = append([]string{"version"}, args[1:]...)
	}
	args = trimLeadingQuietFlags(args)
	if len(args) == 0 || strings.HasPrefix(args[0], "-") {
		return c.foreground(ctx, args)
	}
	if args[0] == spec.Placeholder && c.variable("MESHNODE_WORKER") != "" { // the worker of an app with connect
		<-ctx.Done()
		return nil
	}
	if args[0] == connect.RelayCommand {
		return runSSHRelay(ctx, c, args[1:])
	}
	if args[0] == setup.AgentCommand {
		return runAgent(ctx, c, args[1:])
	}
	v, ok := findVerb(args[0])
	if !ok {
		return c.unknownVerb(args[0])
	}
	fs := flag.NewFlagSet(v.name, flag.ContinueOnError)
	act := v.declare(fs)
	declareQuietFlags(fs)
	c.allowSecretFiles(fs)
	positional, after, err := config.ParseArgs(fs, fillOptionalValues(fs, args[1:]))
	switch {
	case errors.Is(err, flag.ErrHelp):
		return c.helpOn(v, false)
	case err != nil && v.name == "exec":
		return &usageError{verb: v.name, err: fmt.Errorf("%w; put a command with flags after --: meshnode exec api -- ls -l", err)}
	case err != nil && v.name == "db" && slices.Contains(args, "shell"):
		return &usageError{verb: v.name, err: fmt.Errorf("%w; put the flags of psql or redis-cli after --", err)}
	case err != nil:
		return &usageError{verb: v.name, err: err}
	case v.needsNode && !local.HasNode:
		return local.ErrClientOnly
	}
	err = runAudited(ctx, c, v.name, act, input{args: positional, after: after})
	if errors.As(err, new(release.UsageError)) {
		err = &usageError{err: err}
	}
	var usage *usageError
	if errors.As(err, &usage) {
		usage.verb = v.name
	}
	return err
}

func (c *console) unknownVerb(word string) error {
	if _, script := appfile.Interpreters()[filepath.Ext(word)]; script {
		return usagef("there is no command %q; to start that script: meshnode start %s", word, api.ShellQuote(word))
	}
	if says := elsewhere(word); says != "" {
		return usagef("there is no command %q; %s", word, says)
	}
	if info, err := os.Stat(c.path(word)); err == nil && info.Mode().IsRegular() {
		return usagef("there is no command %q; to start that file: meshnode start %s", word, api.ShellQuote(word))
	}
	if err := nearVerb(word); err != nil {
		return err
	}
	return usagef("there is no command %q", word)
}

// nearVerb names the verb that a word was meant to be; nil where none is near. One that ends something is named for a single slip alone, and
// with its help: the next thing that is typed may be what the message says.
func nearVerb(word string) error {
	var words []string
	for _, v := range verbs() {
		if slices.Contains(ending(), v.name) && config.Slips(word, v.name) == 1 {
			return usagef("there is no command %q; to see what %s does: meshnode help %s", word, v.name, v.name)
		}
		if !slices.Contains(ending(), v.name) {
			words = append(append(words, v.name), v.aliases...)
		}
	}
	if near := config.Nearest(word, words); near != "" {
		return usagef("there is no command %q; did you mean %s?", word, near)
	}
	return nil
}

// path makes a path of the command line absolute.
func (c *console) path(p string) string {
	if filepath.IsAbs(p) {
		return filepath.Clean(p)
	}
	return filepath.Join(c.dir, p)
}

// noArgs refuses arguments of a verb that takes none.
func (in input) noArgs() error {
	if rest := append(slices.Clone(in.args), in.after...); len(rest) > 0 {
		return usagef("%q is one argument too many", rest[0])
	}
	return nil
}
