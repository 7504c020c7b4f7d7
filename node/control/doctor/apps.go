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

	"meshnode/node/host/processes/tool"
	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
	"meshnode/node/workers/supervisor/nodeipc"
	"meshnode/store/spec"
)

const (
	minNodeJSMajor  = 18              // oldest Node.js version that meshnode is tested with
	versionTimeout  = 2 * time.Second // for running "node --version"
	maxVersionBytes = 4 << 10
)

type appRequirements struct {
	checks       []api.Check       // results of the file checks
	nodeBinaries map[string]string // Node.js path -> an app that uses it
	limitedApp   string            // any app with resource limits, or ""
	isolated     bool              // each project runs as its own user
}

func (d *Doctor) collectRequirements() appRequirements {
	node, state := d.opts.Joiner.Cluster.Node, d.opts.Joiner.Cluster.State()
	out := appRequirements{nodeBinaries: make(map[string]string), isolated: d.opts.Files.Data.Isolation().IsOn()}
	for name, configured := range state.Apps.All() {
		app, _ := state.For(configured, node)
		if app.Stopped || d.opts.AssignedCount(app) == 0 {
			continue
		}
		// The folder of a deployed app starts with a placeholder for its release folder.
		subdir, deployed := strings.CutPrefix(app.Dir, spec.InRelease)
		app, arrived := d.opts.ResolveApp(app)
		if !arrived {
			out.checks = append(out.checks, failed("paths", node, fmt.Sprintf("the files of %s have not arrived on %s", name, node),
				"see: meshnode describe "+api.ShellQuote(name)))
			continue
		}
		var binDirs []string
		if deployed {
			binDirs = supervisor.FindToolFolders(strings.TrimSuffix(app.Dir, subdir), app.Dir)
		}
		path, err := supervisor.FindProgram(app.Dir, app.Command, binDirs...)
		if err != nil {
			out.checks = append(out.checks, cannotStartFinding(name, node, err))
			continue
		}
		out.checks = append(out.checks, passed("paths", node, fmt.Sprintf("the files of %s are on %s", name, node)))
		if nodeipc.IsNode(path) && !slices.Contains(binDirs, filepath.Dir(path)) { // never execute a binary shipped by a project
			out.nodeBinaries[path] = name
		}
		if l := app.Process.Limits; l.Memory > 0 || l.CPU > 0 || l.Tasks > 0 {
			out.limitedApp = name
		}
	}
	return out
}

func (r appRequirements) checkRuntime(ctx context.Context, node string, cgroupErr error) []api.Check {
	out := []api.Check{r.checkCgroups(node, cgroupErr)}
	for _, path := range slices.Sorted(maps.Keys(r.nodeBinaries)) {
		out = append(out, checkNodeJS(ctx, node, path, r.nodeBinaries[path], r.isolated))
	}
	return out
}

func cannotStartFinding(app, node string, err error) api.Check {
	problem, remedy, _ := strings.Cut(err.Error(), "; ")
	if remedy == "" {
		remedy = "install it there, in the PATH of the node"
	}
	return failed("paths", node, fmt.Sprintf("%s cannot be started on %s: %s", app, node, problem), remedy)
}

func (r appRequirements) checkCgroups(node string, cgroupErr error) api.Check {
	switch {
	case cgroupErr == nil:
		return passed("cgroups", node, "workers have control groups of their own on "+node)
	case r.limitedApp == "":
		return passed("cgroups", node,
			fmt.Sprintf("workers have no control groups on %s, and no app there has limits that need them", node))
	}
	_, remedy, _ := strings.Cut(cgroupErr.Error(), ": ")
	return failed("cgroups", node, fmt.Sprintf("the limits of %s cannot be enforced on %s: there are no control groups for workers",
		r.limitedApp, node), remedy)
}

func checkNodeJS(ctx context.Context, node, path, app string, isolated bool) api.Check {
	result, err := queryNodeJSVersion(ctx, path, isolated)
	version := strings.TrimSpace(string(result.Out))
	var major int
	if err == nil {
		_, err = fmt.Sscanf(version, "v%d.", &major)
	}
	switch {
	// ErrEvaluation: the command exceeded its time or output limit.
	case errors.Is(err, tool.ErrEvaluation), ctx.Err() != nil:
		return inconclusive("Node.js", node, fmt.Sprintf("%s on %s has not said its version within %s", path, node, versionTimeout))
	case isolated && errors.Is(err, fs.ErrPermission):
		return inconclusive("Node.js", node, fmt.Sprintf("%s on %s is closed to other users, so its version is not known", path, node))
	case err != nil:
		return failed("Node.js", node, fmt.Sprintf("%s on %s, which runs %s, does not say its version: %v", path, node, app, err),
			"try it there: "+api.ShellQuote(path)+" --version")
	case major < minNodeJSMajor:
		return failed("Node.js", node, fmt.Sprintf("%s runs with Node.js %s on %s; meshnode is tested with %d and newer", app, version,
			node, minNodeJSMajor),
			"install a newer one there, then: meshnode reload "+api.ShellQuote(app))
	}
	return passed("Node.js", node, fmt.Sprintf("%s is Node.js %s on %s", path, version, node))
}
