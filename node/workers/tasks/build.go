package tasks

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"meshnode/node/api"
	"meshnode/node/bundle"
	"meshnode/node/host/procfs"
	"meshnode/node/host/rights"
	"meshnode/node/host/tool"
	"meshnode/node/supervisor"
	"meshnode/node/text/shellline"
	"meshnode/node/workers"
	"meshnode/node/workers/nodejs"
	"meshnode/store/spec"
)

// buildTime is how long a build may take, without the wait for its turn.
const buildTime = time.Hour

func (r *Runner) describeBuilder(ctx context.Context, _ api.Request, _ api.None) (api.Builder, error) {
	tools := slices.DeleteFunc(api.BuildTools(), func(name string) bool {
		_, err := findProgram(name, "/", supervisor.Foreign())
		return err != nil
	})
	return api.Builder{Tools: tools, Node: r.o.Cluster.Node, Platform: runtime.GOOS + "/" + runtime.GOARCH, NoWorkers: r.o.NoWorkers,
		NodeJS: tool.Word(ctx, "", supervisor.Foreign(), "node", "--version")}, nil
}

// build is one run from sources to a bundle.
type build struct {
	*Runner
	request api.BuildRequest
	space   *workspace
	env     []string
	user    *rights.User
	stdio   api.Stdio
	node    nodejs.Archive // zero = the server's Node.js is used
	notes   []string
}

func (r *Runner) acceptBuild(_ context.Context, _ api.Request, in api.BuildRequest) (api.Session[api.BuildResult], error) {
	sources, err := bundle.ParseName(in.App.Bundle.Name)
	if err = errors.Join(err, spec.ValidateName(in.App.Bundle.Project)); err != nil {
		return nil, api.Errorf(api.CodeInvalid, "", "the build names no project with its sources: %v", err)
	}
	for _, dir := range slices.Concat(in.Installs, in.Builds, in.Outputs) {
		if !filepath.IsLocal(dir) {
			return nil, api.Errorf(api.CodeInvalid, "", "the folder %q is not in the project", dir)
		}
	}
	b := &build{Runner: r, request: in, space: newWorkspace(r.o.Folder, in.App.Bundle.Project)}
	if err := b.prepareEnvironment(); err != nil {
		return nil, err
	}
	return func(ctx context.Context, stdio api.Stdio) (api.BuildResult, error) {
		b.stdio = api.Stdio{Out: stdio.Out, Err: stdio.Out}
		done, err := b.awaitTurn(ctx)
		if err != nil {
			return api.BuildResult{}, err
		}
		defer done()
		ctx, cancel := context.WithTimeoutCause(ctx, buildTime, fmt.Errorf("it has not ended within %.0f minutes", buildTime.Minutes()))
		defer cancel()
		out, err := b.run(ctx, sources)
		if unkept := b.space.putAway(errors.Is(err, errDiskFull)); unkept != nil {
			r.o.Logger.Warn("the folder of a build is not put away", "err", unkept)
		}
		if err != nil {
			return out, api.Errorf(api.CodeFailed, "nothing was deployed", "the build on %s has failed: %v", r.o.Cluster.Node, err).
				WithReason(api.ReasonOf(err))
		}
		return out, nil
	}, nil
}

// prepareEnvironment gives the build the app's user and variables, and a home of its own for caches.
func (b *build) prepareEnvironment() error {
	app := b.request.App
	variables, err := b.o.OpenSecrets(app)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(app.Env)) {
		variables = slices.Insert(variables, 0, name+"="+app.Env[name])
	}
	for i, entry := range variables {
		variables[i] = spec.MovePaths(entry, spec.InRelease, b.space.project)
	}
	app.Process.ManagesCluster = false // its install scripts do not
	worker := supervisor.Spec{App: app.Name, Env: variables, Account: b.o.Workers.Files.AccountOf(app)}
	worker.Account.FilterEnv = app.Process.FilterEnv
	if b.user, err = b.o.Workers.Files.PrepareRights(app); err != nil {
		return api.Errorf(api.CodeInvalid, "", "%s cannot build: %v", b.o.Cluster.Node, err)
	}
	if b.env, err = supervisor.CommandEnviron(worker, b.o.Cluster.Node, packageDefaults()...); err != nil {
		return err
	}
	if settings := filepath.Join(valueOf(b.env, "HOME"), ".npmrc"); exists(settings) && valueOf(b.env, "NPM_CONFIG_USERCONFIG") == "" {
		b.env = append(b.env, "NPM_CONFIG_USERCONFIG="+settings) // the registry and its token
	}
	b.env = append(b.env, "HOME="+b.space.home)
	if len(app.Command) > 0 && strings.HasSuffix(app.Command[0], "/node") && !spec.Within(app.Command[0], spec.InRelease) {
		b.env = withPath(b.env, filepath.Dir(app.Command[0])) // modules are made for the Node.js that will load them
	}
	return nil
}

func (b *build) awaitTurn(ctx context.Context) (done func(), err error) {
	free, err := b.takePlace(b.builds, "builds")
	if err != nil {
		return nil, err
	}
	if len(b.builds) > 1 {
		b.say("waiting for another build on %s", b.o.Cluster.Node)
	}
	select {
	case b.building <- struct{}{}:
		return func() {
			<-b.building
			free()
		}, nil
	case <-ctx.Done():
		free()
		return nil, context.Cause(ctx)
	}
}

// say prints a line of meshnode's own among those of the build.
func (b *build) say(format string, args ...any) { fmt.Fprintf(b.stdio.Out, format+"\n", args...) }

func (b *build) run(ctx context.Context, sources bundle.Name) (api.BuildResult, error) {
	if b.chooseNode(ctx); len(b.request.Installs)+len(b.request.Builds)+len(b.request.Tools) == 0 && b.node.Version == "" &&
		len(b.request.NodeRanges) > 0 {
		from := b.request.App.Bundle
		return api.BuildResult{Name: from.Name, Files: from.Files, Bytes: from.Bytes, Notes: b.notes}, nil
	}
	key := b.identify()
	if last := readState(b.space.dir); last.Built == key && b.o.Workers.Files.HasBundle(last.Result.Name) {
		b.say("sources and settings are those of the last build, so its result counts")
		return last.Result, nil
	}
	b.request.Memory = cmp.Or(b.request.Memory, defaultBuildMemory())
	root, err := b.space.unpack(ctx, b.o.Workers.Files, sources, b.user)
	if err != nil {
		return api.BuildResult{}, fmt.Errorf("unpack the sources: %w", err)
	}
	if err := b.makeFiles(ctx); err != nil {
		return api.BuildResult{}, err
	}
	if len(b.request.Installs)+len(b.request.Builds) > 0 { // else the next deploy may send this machine's files again
		root.BuildOn = cmp.Or(root.BuildOn, "auto")
	}
	made, err := b.o.Workers.Files.PackFolder(ctx, bundle.Source{Dir: b.space.project, From: root.From, Start: root.Start,
		Kind:    root.Kind,
		BuildOn: root.BuildOn, Ignore: b.request.Ignore, Screened: true, Cache: b.space.chunks,
		Node: b.boundNodeVersion(ctx)})
	if err != nil {
		return api.BuildResult{}, err
	}
	b.space.state.Built = key
	b.space.state.Result = api.BuildResult{Name: made.Name.String(), Files: made.Files, Bytes: made.Bytes,
		Notes: append(b.notes, made.Notes...),
		Nodes: made.Nodes, Loaders: made.Loaders}
	return b.space.state.Result, b.space.saveState()
}

// makeFiles installs and builds in the unpacked sources.
func (b *build) makeFiles(ctx context.Context) error {
	if err := b.addNode(); err != nil {
		return fmt.Errorf("unpack Node.js %s: %w", b.node.Version, err)
	}
	managers, err := b.installPackages(ctx)
	if err == nil {
		err = b.addTools(ctx, managers)
	}
	if err != nil {
		return err
	}
	for _, dir := range b.request.Builds {
		m, folder := managers.nearest(dir), filepath.Join(b.space.project, dir)
		script := shellline.BuildScript(readManifest(folder).Scripts, exists(filepath.Join(folder, "Procfile")))
		if err := b.runBuild(ctx, dir, m, cmp.Or(b.request.App.Bundle.Build, m.name+" run "+cmp.Or(script, "build"))); err != nil {
			return err
		}
	}
	for _, output := range b.request.Outputs {
		if !exists(filepath.Join(b.space.project, output)) {
			return fmt.Errorf("it has made no %s; name the script to run, or a static site's folder with -root", output)
		}
	}
	return nil
}

// identify returns a hash of all that goes into a build. A repeated deploy must give the same release, or it would run migrations again.
func (b *build) identify() string {
	r := b.request
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", [][]string{{r.App.Bundle.Name, r.App.Bundle.Build, r.App.Process.User, r.App.Process.Group,
		b.identifyNode()}, r.Tools, r.Outputs, b.notes, r.Installs, r.Builds, r.Ignore,
		slices.DeleteFunc(slices.Clone(b.env), isOfOneRun)}))
	return hex.EncodeToString(sum[:])
}

// isOfOneRun reports whether a variable changes with each start of the node: see systemd.exec(5).
func isOfOneRun(entry string) bool {
	name, _, _ := strings.Cut(entry, "=")
	return slices.Contains([]string{"INVOCATION_ID", "JOURNAL_STREAM", "SYSTEMD_EXEC_PID"}, name)
}

// boundNodeVersion is the version of this server's Node.js, unless the build has had another one.
func (b *build) boundNodeVersion(ctx context.Context) string {
	used, _ := findProgram("node", "/", withProjectTools(b.env, b.space.project, b.space.project))
	if servers, _ := findProgram("node", "/", supervisor.Foreign()); used != servers {
		return ""
	}
	return tool.Word(ctx, "", supervisor.Foreign(), "node", "--version")
}

// runStep runs a line of a shell in a folder of the project, within the limits of a build.
func (b *build) runStep(ctx context.Context, dir string, m manager, line string) error {
	b.say("%s", strings.TrimPrefix(dir+": "+line, ".: "))
	gate, open, err := os.Pipe()
	if err != nil {
		return err
	}
	defer gate.Close()
	defer open.Close()
	var monitor sync.WaitGroup
	defer monitor.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	dir = filepath.Join(b.space.project, dir)
	p := process{dir: dir, user: b.user, mark: b.newMark(), extra: []*os.File{gate},
		env: slices.Concat(workers.ReleaseVariables(dir, b.request.App.Bundle.Revision),
			shellline.KeepDevPackages(line, readManifest(dir).Scripts), withProjectTools(m.addToPath(b.env), b.space.project, dir),
			[]string{"PWD=" + dir}),
		// The shell waits at the gate until it has its limits, so that all its children inherit them.
		command: []string{"/bin/sh", "-c", `read -r _ <&3 && exec /bin/sh -c "$0" 3<&- 2>&1`, shellline.ClearNodeEnvOfInstalls(line)}}
	var exceeded error
	p.started = func(pid int) {
		if err := errors.Join(makeIdle(pid), b.o.Groups.ConfineBuild(pid, b.request.Memory)); err != nil {
			b.say("warning: the build may slow the workers down: %v", err)
		}
		_, _ = open.WriteString("\n") // a shell that has ended shows in its exit code
		monitor.Go(func() {
			exceeded = enforceLimits(ctx, &procfs.Family{Leader: pid, Run: p.mark}, b.request.Memory, b.space.dir)
		})
	}
	code, err := p.run(ctx, b.stdio)
	cancel(nil)
	monitor.Wait()
	const notFound = 127 // of a shell
	switch limit := b.request.Memory >> 20; {
	case err != nil:
		return err
	case exceeded != nil:
		return exceeded
	case code == 128+int(syscall.SIGKILL):
		return fmt.Errorf("it was killed, probably for needing more than its %d MiB of memory (free some there, or set -build-memory)",
			limit)
	case code == notFound && valueOf(b.env, "NODE_ENV") == "production":
		return fmt.Errorf("%s has not found a program; with NODE_ENV=production, an install within a script needs --include=dev", line)
	case code != 0:
		return fmt.Errorf("%s ended with exit code %d", line, code)
	}
	return nil
}
