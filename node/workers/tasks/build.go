package tasks

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"meshnode/node/host/processes/priority"
	"meshnode/node/host/processes/procfs"
	"meshnode/node/host/rights"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/secrets"
	"meshnode/node/portable/text/shellline"
	"meshnode/node/workers"
	"meshnode/node/workers/appdata"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// buildTimeout excludes time spent waiting for other builds.
const buildTimeout = time.Hour

// build turns uploaded sources into a bundle (a release's packed files).
type build struct {
	*Runner
	request api.BuildRequest
	ws      *workspace
	env     []string
	user    *rights.User
	stdio   api.Stdio
	sources bundle.Name
	node    api.NodeChoice
	notes   []string // warnings for the operator
	secrets []string // opened: variables and files
}

func (r *Runner) newBuild(ctx context.Context, in api.BuildRequest) (*build, error) {
	sources, err := bundle.ParseName(in.App.Bundle.Name)
	if err = errors.Join(err, spec.ValidateName(in.App.Bundle.Project)); err != nil {
		return nil, api.Errorf(api.CodeInvalid, "", "the build names no project with its sources: %v", err)
	}
	for _, dir := range slices.Concat(in.Installs, in.Builds, in.Outputs) {
		if !filepath.IsLocal(dir) {
			return nil, api.Errorf(api.CodeInvalid, "", "the folder %q is not in the project", dir)
		}
	}
	b := &build{Runner: r, request: in, sources: sources, ws: newWorkspace(r.opts.Folder, nameWorkspace(in.App))}
	b.node = in.NodeJS
	err = b.prepareEnvironment(ctx)
	if err != nil && !b.runsCommands() { // the app's user may exist only on the servers that run it
		b.request.App.Process.User, b.request.App.Process.Group = "", ""
		err = b.prepareEnvironment(ctx)
	}
	return b, err
}

// runsCommands is false for a build that only adds Node.js to the uploaded files.
func (b *build) runsCommands() bool {
	return len(b.request.Installs)+len(b.request.Builds)+len(b.request.Tools) > 0
}

func (b *build) serve(ctx context.Context, stdio api.Stdio) (api.BuildResult, error) {
	b.stdio = api.Stdio{Out: stdio.Out, Err: stdio.Out}
	last, reusable := b.reuseResult(ctx)
	if reusable {
		return last, nil
	}
	acquire := b.acquireBuildLock
	if !b.runsCommands() {
		acquire = b.acquireScratchFolder
	}
	done, err := acquire(ctx)
	if err != nil {
		return api.BuildResult{}, err
	}
	defer done()
	ctx, cancel := context.WithTimeoutCause(ctx, buildTimeout, fmt.Errorf("it has not ended within %.0f minutes", buildTimeout.Minutes()))
	defer cancel()
	out, err := b.run(ctx)
	if cleanupErr := b.ws.cleanUp(errors.Is(err, errDiskFull) || !b.runsCommands()); cleanupErr != nil {
		b.opts.Logger.Warn("cannot clean up a build folder", "err", cleanupErr)
	}
	if err != nil {
		for _, note := range b.notes {
			b.printLine("warning: %s", note)
		}
		return out, api.Errorf(api.CodeFailed, "nothing was deployed", "the build on %s has failed: %v", b.opts.Cluster.Node, err).
			WithReason(api.ReasonOf(err))
	}
	out.Notes = slices.Concat(b.notes, out.Notes)
	return out, nil
}

// acquireScratchFolder lets a deploy that builds nothing pass the builds of others.
func (b *build) acquireScratchFolder(context.Context) (done func(), err error) {
	b.ws = newWorkspace(b.opts.Folder, "scratch-"+rand.Text())
	if b.request.App.IsPreview() {
		return b.tryAcquire(b.previewQueue.sem, "builds")
	}
	return b.tryAcquire(b.commandSem, "commands")
}

func (b *build) listVariables(ctx context.Context, app *spec.App) ([]string, error) {
	if app == nil {
		return nil, nil
	}
	opened, err := b.opts.OpenSecrets(ctx, *app, b.request.CheckStage)
	b.secrets = append(b.secrets, opened...)
	variables, _ := secrets.SplitFiles(opened)
	for _, name := range slices.Sorted(maps.Keys(app.Env)) {
		variables = slices.Insert(variables, 0, name+"="+app.Env[name])
	}
	return variables, err
}

// prepareEnvironment gives the build the app's user and variables, and a home of its own for caches.
func (b *build) prepareEnvironment(ctx context.Context) error {
	app := b.request.App
	variables, err := b.listVariables(ctx, &app)
	ofOwner, ownerErr := b.listVariables(ctx, b.request.Owner)
	if err := cmp.Or(err, ownerErr); err != nil {
		return err
	}
	variables = append(variables, ofOwner...)
	for i, entry := range variables {
		variables[i] = spec.MovePaths(entry, spec.InRelease, b.ws.project)
	}
	app.Process.ManagesCluster = false // install scripts get no cluster access
	app = b.opts.Workers.Data.WithBuildUser(app)
	worker := supervisor.Spec{App: app.Name, Env: variables, Account: b.opts.Workers.Data.AccountOf(app)}
	worker.Account.FilterEnv = workers.ListWithheld(app)
	if b.user, err = b.opts.Workers.Data.PrepareRights(app); err != nil {
		return api.Errorf(api.CodeInvalid, "", "%s cannot build: %v", b.opts.Cluster.Node, err)
	}
	if b.env, err = supervisor.CommandEnviron(worker, b.opts.Cluster.Node, packageDefaults()...); err != nil {
		return err
	}
	if settings := filepath.Join(getEnv(b.env, "HOME"), ".npmrc"); pathExists(settings) && getEnv(b.env, "NPM_CONFIG_USERCONFIG") == "" {
		b.env = append(b.env, "NPM_CONFIG_USERCONFIG="+settings) // the registry and its token
	}
	b.env = append(b.env, "HOME="+b.ws.home)
	if len(app.Command) > 0 && strings.HasSuffix(app.Command[0], "/node") && !spec.Within(app.Command[0], spec.InRelease) {
		b.env = prependPath(b.env, filepath.Dir(app.Command[0])) // build native modules for the Node.js that will load them
	}
	return nil
}

func (b *build) acquireBuildLock(ctx context.Context) (done func(), err error) {
	q := b.queueOf(b.request.App)
	free, err := b.tryAcquire(q.sem, "builds")
	if err != nil {
		return nil, err
	}
	if len(q.sem) > 1 {
		b.printLine("waiting for another build on %s", b.opts.Cluster.Node)
	}
	select {
	case q.lock <- struct{}{}:
		return func() {
			<-q.lock
			free()
		}, nil
	case <-ctx.Done():
		free()
		return nil, context.Cause(ctx)
	}
}

func (b *build) printLine(format string, args ...any) { fmt.Fprintf(b.stdio.Out, format+"\n", args...) }

func (b *build) describeResult() bundle.Built {
	return bundle.Built{Sources: b.sources.String(), NodeJS: b.node.Version, NodeAliases: b.node.Aliases}
}

func (b *build) findLastResult() (_ api.BuildResult, reusable bool) {
	last := readState(b.ws.dir)
	return last.Result, last.BuildKey == b.cacheKey() && b.opts.Workers.Files.HasBundle(last.Result.Name)
}

// reuseResult returns an earlier result that had the same inputs, or one that needs no work in a folder.
func (b *build) reuseResult(ctx context.Context) (result api.BuildResult, reusable bool) {
	result, reusable = b.findLastResult()
	from := b.request.App.Bundle
	switch {
	case reusable:
		b.printLine("sources and settings are those of the last build, so its result is reused")
	case b.runsCommands():
	case b.node.Version != "" && b.node.Version == b.node.Kept && len(b.request.Ignore) == 0:
		joined, err := b.opts.Workers.Files.CopyNode(ctx, b.node.KeptIn, b.describeResult())
		result = api.BuildResult{Name: joined.Name.String(), Files: joined.Files, Bytes: joined.Bytes}
		if b.node.KeptSources == from.Name { // the same files, perhaps in another order
			result.Name = b.node.KeptIn
		}
		return result, err == nil // otherwise the mirror may still have it
	case b.node.Version == "" && len(b.notes) > 0:
		return api.BuildResult{Name: from.Name, Files: from.Files, Bytes: from.Bytes}, true
	}
	return result, reusable
}

func (b *build) run(ctx context.Context) (api.BuildResult, error) {
	b.request.Memory = cmp.Or(b.request.Memory, defaultBuildMemory())
	root, err := b.ws.unpackSources(ctx, b.opts.Workers.Files, b.sources, b.user)
	if err != nil {
		return api.BuildResult{}, fmt.Errorf("unpack the sources: %w", err)
	}
	if err := b.addNode(ctx); err != nil {
		return api.BuildResult{}, err
	}
	last, reusable := b.reuseResult(ctx) // the Node.js may have changed, or the same build may have been ahead in the queue
	if reusable {
		return last, nil
	}
	key := b.cacheKey()
	secretFiles, err := b.buildWithSecrets(ctx)
	if err != nil {
		return api.BuildResult{}, err
	}
	ignore := append([]string{"!*"}, b.request.Ignore...)  // the client has chosen the files, perhaps against the default rules
	if len(b.request.Installs)+len(b.request.Builds) > 0 { // remember for the next deploy that the server built this release
		root.BuildOn, ignore = cmp.Or(root.BuildOn, "auto"), b.request.Ignore
	}
	packed, err := b.opts.Workers.Files.PackFolder(ctx, bundle.Source{Dir: b.ws.project, From: root.From, Start: root.Start,
		Kind: root.Kind, HasOutput: root.HasOutput,
		Built:   b.describeResult(),
		BuildOn: root.BuildOn, Ignore: ignore, SkipSecretScan: true, Cache: b.ws.chunkCache,
		Node: b.systemNodeVersion(ctx), IsPrivate: func(name string) bool { return slices.Contains(secretFiles, name) }})
	if err != nil {
		return api.BuildResult{}, err
	}
	b.ws.state.BuildKey = key
	b.ws.state.Result = api.BuildResult{Name: packed.Name.String(), Files: packed.Files, Bytes: packed.Bytes,
		Notes: packed.Notes, Nodes: packed.NodePaths, Loaders: packed.YarnPnPLoaders}
	return b.ws.state.Result, b.ws.saveState()
}

// buildWithSecrets gives the build its secret files, whose paths it returns, and keeps all secrets out of its output.
func (b *build) buildWithSecrets(ctx context.Context) ([]string, error) {
	_, files := secrets.SplitFiles(b.secrets)
	maps.DeleteFunc(files, func(name, _ string) bool { return pathExists(filepath.Join(b.ws.project, name)) }) // the sources have it
	err := appdata.WriteSecretFiles(b.ws.project, files)
	if err != nil {
		return nil, err
	}
	b.keepActionsKey(ctx)
	plain := append(secrets.ReadEnvFiles(b.ws.project), b.env...)
	out := secrets.NewMask(secrets.ListHidden(plain, b.secrets)).NewWriter(b.stdio.Out)
	b.stdio = api.Stdio{Out: out, Err: out}
	err = b.installAndBuild(ctx)
	return slices.Collect(maps.Keys(files)), cmp.Or(err, out.Flush())
}

// keepActionsKey lets the forms of open Next.js pages work with the new release. It is no input of cacheKey, since the build makes it.
func (b *build) keepActionsKey(ctx context.Context) {
	given := slices.Clone(b.env)
	for _, dir := range b.request.Builds {
		given = append(given, secrets.ReadEnvFiles(filepath.Join(b.ws.project, dir))...)
	}
	if len(b.request.Builds) == 0 || getEnv(given, api.ActionsKeyVariable) != "" || b.opts.FindActionsKey == nil {
		return
	}
	app := b.request.App
	if key := b.opts.FindActionsKey(ctx, app.ProjectName(), app.Name); key != "" {
		b.env = append(b.env, api.ActionsKeyVariable+"="+key)
	}
}

func (b *build) installAndBuild(ctx context.Context) error {
	managers, err := b.installPackages(ctx)
	if err == nil {
		err = b.addTools(ctx, managers)
	}
	if err != nil {
		return err
	}
	begun := time.Now()
	for _, dir := range b.request.Builds {
		m, folder := managers.findNearest(dir), filepath.Join(b.ws.project, dir)
		script := shellline.BuildScript(readManifest(folder).Scripts, pathExists(filepath.Join(folder, "Procfile")))
		if err := b.runBuild(ctx, dir, m, cmp.Or(b.request.App.Bundle.Build, m.name+" run "+cmp.Or(script, "build"))); err != nil {
			return err
		}
	}
	for _, output := range b.request.Outputs {
		if !pathExists(filepath.Join(b.ws.project, output)) {
			return fmt.Errorf("it has made no %s; name the script to run, or a static site's folder with -root", output)
		}
	}
	if len(b.request.Builds) == 0 || b.request.App.Bundle.Build != "" {
		return nil
	}
	built := slices.DeleteFunc(slices.Clone(b.request.Outputs), func(name string) bool { return !outputPathRE.MatchString(name) })
	return bundle.CheckWritten(b.ws.project, built, begun)
}

// outputPathRE tells the entry points that a build writes from those that are sources.
var outputPathRE = regexp.MustCompile(`(^|/)(dist|build|out|_site)(/|$)`)

// cacheKey hashes all inputs of a build. A repeated deploy must produce the same release, or it would run migrations again.
func (b *build) cacheKey() string {
	r := b.request
	var files []string
	if _, contents := secrets.SplitFiles(b.secrets); b.runsCommands() && contents != nil {
		files = []string{fmt.Sprint(contents)}
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", [][]string{{r.App.Bundle.Name, r.App.Bundle.Build, r.App.Process.User, r.App.Process.Group,
		b.nodeFingerprint()}, r.Tools, r.Outputs, files, r.Installs, r.Builds, r.Ignore,
		slices.DeleteFunc(slices.Clone(b.env), isVolatileVar)}))
	return hex.EncodeToString(sum[:])
}

// isVolatileVar reports whether a variable changes with each start of the node: see systemd.exec(5).
func isVolatileVar(entry string) bool {
	name, _, _ := strings.Cut(entry, "=")
	return slices.Contains([]string{"INVOCATION_ID", "JOURNAL_STREAM", "SYSTEMD_EXEC_PID"}, name)
}

// systemNodeVersion returns the version of this server's Node.js, or "" if the build uses a different one.
func (b *build) systemNodeVersion(ctx context.Context) string {
	used, _ := findProgram("node", "/", withProjectTools(b.env, b.ws.project, b.ws.project))
	if system, _ := findProgram("node", "/", supervisor.Foreign()); used != system {
		return ""
	}
	return readSystemNode(ctx)
}

func (b *build) runShell(ctx context.Context, dir string, m pkgManager, line string) error {
	b.printLine("%s", strings.TrimPrefix(dir+": "+line, ".: "))
	startPipe, startWriter, err := os.Pipe()
	if err != nil {
		return err
	}
	defer startPipe.Close()
	defer startWriter.Close()
	var monitor sync.WaitGroup
	defer monitor.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	dir = filepath.Join(b.ws.project, dir)
	p := process{dir: dir, user: b.user, runID: b.newRunID(), extraFiles: []*os.File{startPipe},
		env: slices.Concat(workers.ReleaseVariables(dir, b.request.App.Bundle.Revision),
			shellline.DevPackagesEnv(line, readManifest(dir).Scripts), m.addToPath(withProjectTools(b.env, b.ws.project, dir)),
			[]string{"PWD=" + dir}),
		// The shell blocks on startPipe (fd 3) until its limits are set, so that all its children inherit them.
		command: []string{"/bin/sh", "-c", `read -r _ <&3 && exec /bin/sh -c "$0" 3<&- 2>&1`, shellline.ClearNodeEnvOfInstalls(line)}}
	var limitErr error
	p.onStart = func(pid int) {
		isPreview := b.request.App.IsPreview()
		if err := errors.Join(priority.Lower(pid), b.opts.Groups.ConfineBuild(pid, b.request.Memory, isPreview)); err != nil {
			b.printLine("warning: the build may slow the workers down: %v", err)
		}
		_, _ = startWriter.WriteString("\n") // if the shell has died, its exit code reports that
		monitor.Go(func() {
			limitErr = enforceLimits(ctx, &procfs.Family{Leader: pid, Run: p.runID}, b.request.Memory, b.ws.dir)
		})
	}
	code, err := p.run(ctx, b.stdio)
	cancel(nil)
	monitor.Wait()
	const notFound = 127 // shell exit code
	switch limit := b.request.Memory >> 20; {
	case err != nil:
		return err
	case limitErr != nil:
		return limitErr
	case code == 128+int(syscall.SIGKILL):
		return fmt.Errorf("it was killed, probably for needing more than its %d MiB of memory (free some there, or set -build-memory)",
			limit)
	case code == notFound && getEnv(b.env, "NODE_ENV") == "production":
		return fmt.Errorf("%s has not found a program; with NODE_ENV=production, an install within a script needs --include=dev", line)
	case code != 0:
		return fmt.Errorf("%s ended with exit code %d", line, code)
	}
	return nil
}
