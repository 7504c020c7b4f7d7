package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"
	"time"

	"meshnode/cmd/meshnode/connect"
	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/display/screen"
	"meshnode/cmd/meshnode/local"
	"meshnode/node/portable/api"
	"meshnode/node/portable/config"
)

// doctorTimeout limits the whole diagnosis. A node finishes sooner, even if its peers do not respond.
const doctorTimeout = 9 * time.Second

func doctorVerb() verb {
	return verb{
		name: "doctor", brief: "check the servers and the network between them, and suggest remedies",
		more: []string{
			"The node checks its server, and the path to each other server and back, over TCP and UDP. If",
			"no node runs here, the command checks this server and the join addresses itself: give it the",
			"flags and variables that the node will get.",
			"The exit code is 0 if nothing is found, 2 if something is, and 1 if it could not check.",
		},
		examples: []string{"meshnode doctor", "meshnode doctor -v", "MESHNODE_KEY=mk1-... meshnode doctor -join 10.0.0.1"},
		groups: func() []flagGroup {
			return []flagGroup{{"This command", "v json addr cert context data-dir"}, {"Node flags, used if no node is running", ""}}
		},
		declare: func(fs *flag.FlagSet) action {
			var t target
			var verbose bool
			fs.BoolVar(&verbose, "v", false, "also show the checks that passed")
			t.declare(fs)
			nodeFlags := config.NewFlags(fs)
			return func(ctx context.Context, c *console, in input) error {
				if err := in.noArgs(); err != nil {
					return err
				}
				t.dataDir = fs.Lookup("data-dir").Value.String()
				flagsGiven := hasNodeFlags(fs)
				if t.context == "" &&
					(flagsGiven || (c.sets() && c.getenv("CONTEXT") == "")) {
					t.context = connect.NoContext // node flags and MESHNODE_* variables (c.sets) refer to this machine
				}
				d, err := t.runDiagnosis(ctx, c, nodeFlags, flagsGiven)
				if err != nil {
					return err
				}
				if t.json {
					err = c.printJSON(d)
				} else {
					err = c.printText(formatDiagnosis(d, verbose, c.width))
				}
				if err == nil && slices.ContainsFunc(d.Checks, func(check api.Check) bool { return check.State == api.CheckFinding }) {
					return quiet{exitRefused}
				}
				return err
			}
		},
	}
}

func hasNodeFlags(fs *flag.FlagSet) (given bool) {
	nodeFlags := flag.NewFlagSet("", flag.ContinueOnError)
	config.NewFlags(nodeFlags)
	fs.Visit(func(f *flag.Flag) { given = given || nodeFlags.Lookup(f.Name) != nil })
	return given
}

// runDiagnosis has the node run the checks. Without a node it runs them here, with the given node settings or else the systemd service's.
func (t *target) runDiagnosis(ctx context.Context, c *console, nodeFlags *config.Flags, flagsGiven bool) (api.Diagnosis, error) {
	ctx, cancel := context.WithTimeout(ctx, doctorTimeout)
	defer cancel()
	var d api.Diagnosis
	err := t.with(c, func(client *api.Client) (err error) {
		d, err = api.Ask(ctx, client, api.OpDoctor, api.None{})
		return err
	})
	var dial *connect.DialError
	switch {
	case local.HasNode &&
		errors.As(err, &dial) &&
		!dial.Remote &&
		(errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED)):
	case errors.Is(err, context.DeadlineExceeded):
		return d, fmt.Errorf("the node did not respond within %s: it is stuck or overloaded; check its log, and restart it", doctorTimeout)
	default:
		if err == nil && flagsGiven && t.dataDir == "" {
			c.say("the running node did the checks; node flags apply only if no node is running")
		}
		return d, err
	}
	suffix, environ := "", c.environ
	if !c.sets() && !flagsGiven {
		if flags, variables, unit := c.boot.serviceFiles().ReadConfig(); flags != nil {
			nodeFlags, environ, suffix = flags, variables, " as "+unit+" configures them"
		}
	}
	settings, err := nodeFlags.Resolve(environ)
	if err != nil {
		return d, err
	}
	c.say("no node is running here (%s); checking this server and the join addresses%s", dial.Path, suffix)
	return api.Diagnosis{Checks: local.DiagnoseServer(ctx, settings)}, nil
}

// formatDiagnosis groups the checks by result; CheckWell means passed. remedied formats each entry with its remedy.
func formatDiagnosis(d api.Diagnosis, verbose bool, width int) string {
	var b strings.Builder
	byState := make(map[string][]api.Warning)
	var subjects []string
	for _, check := range d.Checks {
		byState[check.State] = append(byState[check.State], api.Warning{What: screen.Line(check.What), Remedy: screen.Line(check.Remedy)})
		if check.State == api.CheckWell {
			subjects = append(subjects, screen.Line(check.Subject))
		}
	}
	findings, skipped, good := byState[api.CheckFinding], byState[api.CheckUnknown], byState[api.CheckWell]
	if len(findings) > 0 {
		b.WriteString(upperFirst(layout.Plural(len(findings), "finding")) + ":\n" + remedied(findings, width))
	} else {
		b.WriteString("No problems were found from here.\n")
	}
	if len(d.Advice) > 0 {
		b.WriteString("\nAdvice:\n" + screen.Text(remedied(d.Advice, width)))
	}
	if len(skipped) > 0 {
		b.WriteString("\nNot checked:\n" + remedied(skipped, width))
	}
	switch {
	case len(good) == 0:
	case verbose:
		b.WriteString("\nWell:\n" + remedied(good, width))
	default:
		line := fmt.Sprintf("Well: %s (%s; -v shows them)", strings.Join(slices.Compact(subjects), ", "), layout.Plural(len(good), "check"))
		b.WriteString("\n" + strings.Join(layout.Wrap(line, width), "\n") + "\n")
	}
	return b.String()
}
