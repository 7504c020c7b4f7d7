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
	"meshnode/cmd/meshnode/layout"
	"meshnode/cmd/meshnode/local"
	"meshnode/cmd/meshnode/screen"
	"meshnode/node/api"
	"meshnode/node/config"
)

// doctorLimit is how long the whole may take. A node is done before, also where other servers do not answer.
const doctorLimit = 9 * time.Second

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
			return []flagGroup{{"This command", "v json addr cert context data-dir"}, {"Where no node runs: its flags", ""}}
		},
		declare: func(fs *flag.FlagSet) action {
			var t target
			var all bool
			fs.BoolVar(&all, "v", false, "show what is well too")
			t.declare(fs)
			node := config.NewFlags(fs)
			return func(ctx context.Context, c *console, in input) error {
				if err := in.noArgs(); err != nil {
					return err
				}
				t.dataDir = fs.Lookup("data-dir").Value.String()
				given := givesAny(fs)
				if t.context == "" && (given || c.sets() && c.getenv("CONTEXT") == "") {
					t.context = connect.NoContext // what is said of a node is said of one here
				}
				d, err := t.diagnose(ctx, c, node, given)
				if err != nil {
					return err
				}
				if t.json {
					err = c.printJSON(d)
				} else {
					err = c.printText(diagnosisText(d, all, c.width))
				}
				if err == nil && slices.ContainsFunc(d.Checks, func(k api.Check) bool { return k.State == api.CheckFinding }) {
					return quiet{exitRefused}
				}
				return err
			}
		},
	}
}

// givesAny reports whether a flag of the node is given.
func givesAny(fs *flag.FlagSet) (given bool) {
	node := flag.NewFlagSet("", flag.ContinueOnError)
	config.NewFlags(node)
	fs.Visit(func(f *flag.Flag) { given = given || node.Lookup(f.Name) != nil })
	return given
}

// diagnose asks the node, or looks by itself where none runs here: as one would start with the flags and variables that are given, or where there are none,
// as the service starts it.
func (t *target) diagnose(ctx context.Context, c *console, node *config.Flags, given bool) (api.Diagnosis, error) {
	ctx, cancel := context.WithTimeout(ctx, doctorLimit)
	defer cancel()
	var d api.Diagnosis
	err := t.with(c, func(client *api.Client) (err error) {
		d, err = api.Ask(ctx, client, api.OpDoctor, api.None{})
		return err
	})
	var dial *connect.DialError
	switch {
	case local.HasNode && errors.As(err, &dial) && !dial.Remote && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED)):
	case errors.Is(err, context.DeadlineExceeded):
		return d, fmt.Errorf("the node does not answer within %s: it hangs, or has far too much to do; see what it prints, and start it again", doctorLimit)
	default:
		if err == nil && given && t.dataDir == "" {
			c.say("a node runs here and was asked; flags of a node count where none runs")
		}
		return d, err
	}
	like, environ := "", c.environ
	if !c.sets() && !given {
		if flags, variables, unit := c.serviceNode(); flags != nil {
			node, environ, like = flags, variables, " as "+unit+" starts one"
		}
	}
	settings, err := node.Resolve(environ)
	if err != nil {
		return d, err
	}
	c.say("no node is running here (%s); looking at this server and the join addresses%s", dial.Path, like)
	return api.Diagnosis{Checks: local.DiagnoseServer(ctx, settings)}, nil
}

// diagnosisText lists what is wrong, then what could not be looked at, and names or lists what is well.
func diagnosisText(d api.Diagnosis, all bool, width int) string {
	var b strings.Builder
	by := make(map[string][]api.Warning)
	var subjects []string
	for _, k := range d.Checks {
		by[k.State] = append(by[k.State], api.Warning{What: screen.Line(k.What), Remedy: screen.Line(k.Remedy)})
		if k.State == api.CheckWell {
			subjects = append(subjects, screen.Line(k.Subject))
		}
	}
	found, missed, fine := by[api.CheckFinding], by[api.CheckUnknown], by[api.CheckWell]
	if len(found) > 0 {
		b.WriteString(upperFirst(layout.Plural(len(found), "finding")) + ":\n" + remedied(found, width))
	} else {
		b.WriteString("Nothing is wrong that could be seen from here.\n")
	}
	if len(d.Advice) > 0 {
		b.WriteString("\nAdvice:\n" + screen.Text(remedied(d.Advice, width)))
	}
	if len(missed) > 0 {
		b.WriteString("\nNot looked at:\n" + remedied(missed, width))
	}
	switch {
	case len(fine) == 0:
	case all:
		b.WriteString("\nWell:\n" + remedied(fine, width))
	default:
		what := fmt.Sprintf("Well: %s (%s; -v shows them)", strings.Join(slices.Compact(subjects), ", "), layout.Plural(len(fine), "check"))
		b.WriteString("\n" + strings.Join(layout.Wrap(what, width), "\n") + "\n")
	}
	return b.String()
}
