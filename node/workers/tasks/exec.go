package tasks

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"meshnode/node/api"
	"meshnode/node/supervisor"
	"meshnode/store/spec"
)

// exitNoProgram is what shells return for a program that is not there.
const exitNoProgram = 127

// acceptExec chooses the server for a command.
func (r *Runner) acceptExec(ctx context.Context, req api.Request, in api.ExecRequest) (api.Session[api.ExecResult], error) {
	app, err := r.findApp(ctx, req.App)
	if err != nil {
		return nil, err
	}
	node, err := r.chooseServer(ctx, app, in.Node)
	if err != nil {
		return nil, err
	}
	if api.Note(ctx, "node", node); node == r.o.Cluster.Node {
		return r.acceptLocalExec(ctx, req, in)
	}
	peer := r.o.Cluster.Client(r.o.Cluster.Members()[node])
	return func(ctx context.Context, stdio api.Stdio) (api.ExecResult, error) {
		out, err := api.RunSession(ctx, peer, api.OpLocalExec,
			api.SessionRequest[api.ExecRequest]{Parts: []string{app.Name}, Body: in, Stdio: stdio})
		if api.IsUnknownRoute(err) {
			return out, api.Errorf(api.CodeOutdated, "upgrade it first",
				"the server %s runs an older version of meshnode, which has no exec", node)
		} else if err != nil && api.CodeOf(err) == "" {
			err = fmt.Errorf("%s: %w", node, err)
		}
		return out, err
	}, nil
}

func (r *Runner) findApp(ctx context.Context, name string) (spec.App, error) {
	if !r.o.Cluster.State().Apps.Has(name) {
		_ = r.o.Cluster.CatchUp(ctx) // if it fails, the refusal stands
	}
	app, ok := r.o.Cluster.State().Apps.Lookup(name)
	if !ok {
		return app, api.Errorf(api.CodeNotFound, "see: meshnode list", "there is no app %q", name)
	}
	return app, nil
}

// chooseServer returns a server that has an app's workers, or would if it were not stopped: the wanted one, else this one, else any.
func (r *Runner) chooseServer(ctx context.Context, app spec.App, wanted string) (string, error) {
	here := r.o.Cluster.Node
	if cmp.Or(wanted, here) == here && r.o.Workers.Given(app) > 0 {
		return here, nil
	}
	var names []string
	for name, status := range r.o.Gather(ctx, api.Brief()) {
		m := status.Member
		if app.Placed[name] > 0 ||
			len(app.Placed) == 0 && !m.NoWorkers && !r.o.Cluster.State().IsDrained(name) && m.MayRun(app) {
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
			_, err = fmt.Fprintf(stdio.Err, "meshnode: %v on %s%s\r\n", err, r.o.Cluster.Node, suggestShell(in))
			code = exitNoProgram
		}
		return api.ExecResult{Code: code}, err
	}, nil
}

func suggestShell(in api.ExecRequest) string {
	if len(in.Command) > 0 && bytes.ContainsAny(in.Command[0], " =|;&") {
		return "; for a line of a shell: -- sh -c '...'"
	}
	return ""
}

func (r *Runner) runCommand(ctx context.Context, app spec.App, in api.ExecRequest, stdio api.Stdio) (code int, err error) {
	free, err := r.takePlace(r.commands, "commands")
	if err != nil {
		return 0, err
	}
	defer free()
	app, _ = r.o.Cluster.State().For(app, r.o.Cluster.Node)
	running, release, ok := r.o.Workers.Files.HoldRelease(app)
	if !ok {
		return 0, api.Errorf(api.CodeUnavailable, "see: meshnode describe "+api.Word(app.Name),
			"the files of %s are not ready on %s: no worker has started on them", app.Name,
			r.o.Cluster.Node)
	}
	defer release()
	p, err := r.prepareCommand(running, in)
	if err != nil {
		return 0, err
	}
	if in.Terminal != nil {
		fmt.Fprintf(stdio.Err, "%s, release %d, on %s\r\n", app.Name, running.Release, r.o.Cluster.Node)
	}
	return p.run(ctx, stdio)
}

func (r *Runner) prepareCommand(app spec.App, in api.ExecRequest) (p process, err error) {
	worker, err := r.o.Workers.SpecOf(app)
	if err == nil {
		err = r.o.Workers.Files.PrepareAccount(worker.Account)
	}
	if err != nil {
		return p, err
	}
	p = process{dir: worker.Dir, mark: r.newMark(), terminal: in.Terminal, started: func(pid int) {
		setOOMScore(pid, commandScore)
		_ = r.o.Groups.ConfineCommand(pid) // it may have ended
	}}
	defaults := []string{"PWD=" + worker.Dir}
	if in.Terminal != nil && in.Term != "" {
		defaults = append(defaults, "TERM="+in.Term, "LANG=C.UTF-8") // the client's own language may be missing here
	}
	if p.env, err = supervisor.CommandEnviron(worker, r.o.Cluster.Node, defaults...); err != nil {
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
	p.user, err = supervisor.Rights(worker.Account)
	return p, err
}
