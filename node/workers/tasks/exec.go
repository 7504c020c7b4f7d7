package tasks

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"meshnode/node/host/processes/priority"
	"meshnode/node/portable/api"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

const exitCommandNotFound = 127

// acceptExec runs a command locally or forwards it to a server that has the app. api.Note records the server in the audit log.
func (r *Runner) acceptExec(ctx context.Context, req api.Request, in api.ExecRequest) (api.Session[api.ExecResult], error) {
	app, err := r.findApp(ctx, req.App)
	if err != nil {
		return nil, err
	}
	node, err := r.chooseServer(ctx, app, in.Node)
	if err != nil {
		return nil, err
	}
	if api.Note(ctx, "node", node); node == r.opts.Cluster.Node {
		return r.acceptLocalExec(ctx, req, in)
	}
	peer := r.opts.Cluster.Client(r.opts.Cluster.Members()[node])
	return func(ctx context.Context, stdio api.Stdio) (api.ExecResult, error) {
		out, err := api.RunSession(ctx, peer, api.OpLocalExec,
			api.SessionRequest[api.ExecRequest]{Params: []string{app.Name}, Body: in, Stdio: stdio})
		if err != nil && api.CodeOf(err) == "" {
			err = fmt.Errorf("%s: %w", node, err)
		}
		return out, err
	}, nil
}

func (r *Runner) findApp(ctx context.Context, name string) (spec.App, error) {
	if !r.opts.Cluster.State().Apps.Has(name) {
		_ = r.opts.Cluster.CatchUp(ctx) // on failure, the app is reported as not found
	}
	app, ok := r.opts.Cluster.State().Apps.Lookup(name)
	if !ok {
		return app, api.Errorf(api.CodeNotFound, "see: meshnode list", "there is no app %q", name)
	}
	return app, nil
}

// chooseServer picks a server that runs the app, or would if the app were not stopped. The default is this server, then any other.
func (r *Runner) chooseServer(ctx context.Context, app spec.App, wanted string) (string, error) {
	self := r.opts.Cluster.Node
	if cmp.Or(wanted, self) == self && r.opts.Workers.AssignedCount(app) > 0 {
		return self, nil
	}
	var names []string
	for name, status := range r.opts.Gather(ctx, api.Brief()) {
		m := status.Member
		if app.Placed[name] > 0 || (app.IsDatabase() && m.MayRun(app)) ||
			(len(app.Placed) == 0 &&
				!m.NoWorkers &&
				!r.opts.Cluster.State().IsDrained(name) &&
				m.MayRun(app)) {
			names = append(names, name)
		}
	}
	switch slices.Sort(names); {
	case len(names) == 0:
		return "", api.Errorf(api.CodeUnavailable, "see: meshnode status", "no server that answers runs %s", app.Name)
	case wanted != "" && !slices.Contains(names, wanted):
		return "", api.Errorf(api.CodeInvalid, "choose one of "+strings.Join(names, ", "), "%s does not run on %q", app.Name, wanted)
	}
	return cmp.Or(wanted, names[0]), nil
}

func (r *Runner) acceptLocalExec(ctx context.Context, req api.Request, in api.ExecRequest) (api.Session[api.ExecResult], error) {
	app, err := r.findApp(ctx, req.App)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, stdio api.Stdio) (api.ExecResult, error) {
		code, err := r.runCommand(ctx, app, in, stdio)
		if errors.Is(err, errNoProgram) {
			_, err = fmt.Fprintf(stdio.Err, "meshnode: %v on %s%s\r\n", err, r.opts.Cluster.Node, suggestShell(in))
			code = exitCommandNotFound
		}
		return api.ExecResult{Code: code}, err
	}, nil
}

func suggestShell(in api.ExecRequest) string {
	if len(in.Command) > 0 && bytes.ContainsAny(in.Command[0], " =|;&") {
		return "; for a shell command: -- sh -c '...'"
	}
	return ""
}

func (r *Runner) runCommand(ctx context.Context, app spec.App, in api.ExecRequest, stdio api.Stdio) (code int, err error) {
	free, err := r.tryAcquire(r.commandSem, "commands")
	if err != nil {
		return 0, err
	}
	defer free()
	// During a rollout, this server may still run the previous release.
	app, _ = r.opts.Cluster.State().For(app, r.opts.Cluster.Node)
	running, release, ok := r.opts.Workers.Data.HoldRelease(app)
	if !ok {
		return 0, api.Errorf(api.CodeUnavailable, "see: meshnode describe "+api.ShellQuote(app.Name),
			"the files of %s are not ready on %s: no worker has started on them", app.Name,
			r.opts.Cluster.Node)
	}
	defer release()
	p, err := r.prepareCommand(running, in)
	if err != nil {
		return 0, err
	}
	if in.Terminal != nil {
		fmt.Fprintf(stdio.Err, "%s, release %d, on %s\r\n", app.Name, running.Release, r.opts.Cluster.Node)
	}
	return p.run(ctx, stdio)
}

func (r *Runner) prepareCommand(app spec.App, in api.ExecRequest) (p process, err error) {
	worker, err := r.opts.Workers.BuildSpec(app)
	if err == nil {
		err = r.opts.Workers.Data.PrepareAccount(worker.Account)
	}
	if err != nil {
		return p, err
	}
	p = process{dir: worker.Dir, runID: r.newRunID(), terminal: in.Terminal, onStart: func(pid int) {
		priority.SetOOMScore(pid, commandOOMScore)
		_ = r.opts.Groups.ConfineCommand(pid) // the process may have exited
	}}
	defaults := []string{"PWD=" + worker.Dir}
	if in.Terminal != nil && in.Term != "" {
		defaults = append(defaults, "TERM="+in.Term, "LANG=C.UTF-8") // the client's locale may not be installed here
	}
	if p.env, err = supervisor.CommandEnviron(worker, r.opts.Cluster.Node, defaults...); err != nil {
		return p, err
	}
	if app.Bundle.IsZero() {
		p.env = withProjectTools(p.env, p.dir, p.dir)
	}
	for _, word := range in.Command {
		p.command = append(p.command, string(word))
	}
	if len(p.command) == 0 {
		p.command = []string{"bash"}
		if _, err := findProgram("bash", p.dir, p.env); err != nil {
			p.command = []string{"sh"}
		}
	}
	p.user, err = supervisor.LookupRights(worker.Account)
	return p, err
}
