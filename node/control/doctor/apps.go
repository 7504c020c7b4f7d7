package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"meshnode/node/api"
	"meshnode/node/host/tool"
	"meshnode/node/supervisor"
	"meshnode/node/supervisor/nodeipc"
	"meshnode/store/spec"
)

const (
	oldestNode  = 18              // oldest release of Node.js that meshnode is tested with
	versionTime = 2 * time.Second // for a program to say its version
	versionSize = 4 << 10         // bytes
)

// needs are what the apps of this server cannot do without.
type needs struct {
	checks   []api.Check       // of their files
	programs map[string]string // paths of Node.js, each with an app that uses it
	limited  string            // an app whose workers have limits; empty = none
	isolated bool
}

// needs looks for the files and programs of the apps that are to run here.
func (d *Doctor) needs() needs {
	node, state := d.o.Joiner.Cluster.Node, d.o.Joiner.Cluster.State()
	out := needs{programs: make(map[string]string), isolated: d.o.Files.Isolation().IsOn()}
	for name, configured := range state.Apps.All() {
		app, _ := state.For(configured, node)
		if app.Stopped || d.o.Given(app) == 0 {
			continue
		}
		inRelease, deployed := strings.CutPrefix(app.Dir, spec.InRelease)
		app, here := d.o.Prepared(app)
		if !here {
			out.checks = append(out.checks, finding("paths", node, fmt.Sprintf("the files of %s have not arrived on %s", name, node), "see: meshnode describe "+api.Word(name)))
			continue
		}
		var tools []string
		if deployed {
			tools = supervisor.FindToolFolders(strings.TrimSuffix(app.Dir, inRelease), app.Dir)
		}
		path, err := supervisor.Find(app.Dir, app.Command, tools...)
		if err != nil {
			out.checks = append(out.checks, absent(name, node, err))
			continue
		}
		out.checks = append(out.checks, well("paths", node, fmt.Sprintf("the files of %s are on %s", name, node)))
		if nodeipc.IsNode(path) && !slices.Contains(tools, filepath.Dir(path)) { // the node must not run a project's program
			out.programs[path] = name
		}
		if l := app.Process.Limits; l.Memory > 0 || l.CPU > 0 || l.Tasks > 0 {
			out.limited = name
		}
	}
	return out
}

// rest is what is not about files. unlimited says why workers cannot have limits, nil = they can.
func (n needs) rest(ctx context.Context, node string, unlimited error) []api.Check {
	out := []api.Check{n.groups(node, unlimited)}
	for _, path := range slices.Sorted(maps.Keys(n.programs)) {
		out = append(out, nodejs(ctx, node, path, n.programs[path], n.isolated))
	}
	return out
}

// absent tells of an app that cannot be started. The error has the remedy behind a semicolon, or none.
func absent(app, node string, err error) api.Check {
	what, remedy, _ := strings.Cut(err.Error(), "; ")
	if remedy == "" {
		remedy = "install it there, in the PATH of the node"
	}
	return finding("paths", node, fmt.Sprintf("%s cannot be started on %s: %s", app, node, what), remedy)
}

func (n needs) groups(node string, unlimited error) api.Check {
	switch {
	case unlimited == nil:
		return well("cgroups", node, "workers have control groups of their own on "+node)
	case n.limited == "":
		return well("cgroups", node, fmt.Sprintf("workers have no control groups on %s, and no app there has limits that need them", node))
	}
	_, remedy, _ := strings.Cut(unlimited.Error(), ": ")
	return finding("cgroups", node, fmt.Sprintf("the limits of %s cannot be kept on %s: there are no control groups for workers", n.limited, node), remedy)
}

// nodejs asks a Node.js for its version.
func nodejs(ctx context.Context, node, path, app string, isolated bool) api.Check {
	answer, err := askVersion(ctx, path, isolated)
	version := strings.TrimSpace(string(answer.Out))
	var major int
	if err == nil {
		_, err = fmt.Sscanf(version, "v%d.", &major)
	}
	switch {
	case errors.Is(err, tool.ErrEvaluation), ctx.Err() != nil:
		return unknown("Node.js", node, fmt.Sprintf("%s on %s has not said its version within %s", path, node, versionTime))
	case isolated && errors.Is(err, fs.ErrPermission):
		return unknown("Node.js", node, fmt.Sprintf("%s on %s is closed to other users, so its version is not known", path, node))
	case err != nil:
		return finding("Node.js", node, fmt.Sprintf("%s on %s, which runs %s, does not say its version: %v", path, node, app, err), "try it there: "+api.Word(path)+" --version")
	case major < oldestNode:
		return finding("Node.js", node, fmt.Sprintf("%s runs with Node.js %s on %s; meshnode is tested with %d and newer", app, version, node, oldestNode),
			"install a newer one there, then: meshnode reload "+api.Word(app))
	}
	return well("Node.js", node, fmt.Sprintf("%s is Node.js %s on %s", path, version, node))
}
