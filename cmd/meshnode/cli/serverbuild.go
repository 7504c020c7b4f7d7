package cli

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/layout"
	"meshnode/cmd/meshnode/project"
	"meshnode/cmd/meshnode/screen"
	"meshnode/node/api"
	"meshnode/node/appfile"
	"meshnode/node/bundle"
	"meshnode/node/config"
	"meshnode/store/spec"
)

// Values of -build-on.
const (
	buildAuto   = "auto"
	buildServer = "server"
	buildHere   = "here"
)

// serverBuild decides whether a server builds a project, and has it do so.
type serverBuild struct {
	place   string // as given or remembered; empty = not known yet
	memory  uint64
	plan    project.ServerBuild
	forced  bool   // the modules have decided, and not the operator
	unbuilt bool   // what the project runs may be missing until it is built
	command string // of -build or the app file
	// guarded says that the project has secrets, and that no server has built it yet. Its command may run tests against a database.
	guarded bool
	// outdated says that the folder's packages or output have decided.
	outdated  bool
	here      string   // the line that installs and builds on this machine, if the folder needs that
	hereDir   string   // where that line runs
	variables []string // for a build on this machine that runs before the apps are known
	// hasOutput says that this release contains the output of a build, and hadOutput that the last one did.
	hasOutput, hadOutput bool
	// What the release needs beside the project's files.
	nodeRanges, tools, outputs []string
	allCurrent                 bool         // all servers find what a build adds to a release
	builder                    *api.Builder // nil = not asked yet
}

// describe asks the server about itself, once.
func (b *serverBuild) describe(ctx context.Context, client *api.Client) (api.Builder, error) {
	if b.builder == nil {
		server, err := api.Ask(ctx, client, api.OpBuilder, api.None{})
		if err != nil {
			return server, err
		}
		b.builder = &server
	}
	return *b.builder, nil
}

// hasWork reports whether a server builds the project, or adds programs to it.
func (b *serverBuild) hasWork(p *project.Project) bool {
	return p.OnServer || len(b.nodeRanges)+len(b.tools) > 0
}

func (b *serverBuild) mayUseDatabase(p *project.Project) bool {
	return !project.OnlyBuilds(path.Join(p.Root, p.Within), cmp.Or(b.command, "npm run build"))
}

// findRuntimes notes the Node.js and the tools that the server has to add. local is the version that has installed this machine's packages.
func (b *serverBuild) findRuntimes(ctx context.Context, client *api.Client, p *project.Project, local string) {
	b.nodeRanges, b.tools, b.outputs = nil, nil, nil
	ranges, tools := p.ListNodeRanges(), p.ListTools()
	if !p.OnServer && (len(ranges)+len(tools) == 0 || p.IsStatic() || !slices.ContainsFunc(p.Apps, project.UsesPackages)) {
		return
	}
	server, err := b.describe(ctx, client)
	if err != nil { // the build reports it, if there is one
		return
	}
	if !project.Satisfies(server.NodeJS, ranges) {
		if b.nodeRanges = ranges; !p.OnServer && project.Satisfies(local, ranges) { // native modules may be bound to it
			major, _, _ := strings.Cut(strings.TrimPrefix(local, "v"), ".")
			b.nodeRanges = append(ranges, major)
		}
	}
	if server.Tools == nil || !b.allCurrent {
		if b.nodeRanges = nil; !project.Satisfies(server.NodeJS, ranges) {
			p.Say("warning: the project asks for Node.js %s, and runs on the servers' %s; it is fetched once all servers are upgraded",
				ranges[0],
				server.NodeJS)
		}
		return
	}
	b.tools = slices.DeleteFunc(tools, func(name string) bool { return !p.OnServer && slices.Contains(server.Tools, name) })
	for _, name := range p.ListNeeded() {
		b.outputs = append(b.outputs, path.Join(".", strings.TrimPrefix(name, p.Root)))
	}
}

func (b *serverBuild) declareFlags(fs *flag.FlagSet) {
	fs.Func("build-on", "`place` where to install and build: server, here, or auto, which is a server unless the folder is ready",
		func(word string) error {
			b.place = cmp.Or(word, buildAuto)
			return config.OneOf(b.place, []string{buildAuto, buildServer, buildHere})
		})
	fs.Func("build-memory", "`size` memory for a build on a server (default three quarters of what is free there)",
		func(word string) (err error) {
			if b.memory, err = appfile.ParseBytes(word); err == nil && b.memory < 16<<20 {
				return fmt.Errorf("%q is too little; give a size with its unit, like 2G", word)
			}
			return err
		})
}

// recallPlace takes -build-on from the last deploy of one of the apps, unless it is known.
func (b *serverBuild) recallPlace(ctx context.Context, client *api.Client, apps []string) {
	for _, name := range apps {
		if b.place != "" && (b.place != buildHere || b.hadOutput) {
			return
		}
		if d, err := api.Ask(ctx, client, api.OpDescribe, api.None{}, name); err == nil && !d.App.Bundle.IsZero() {
			b.recall(d.App, d)
		}
	}
}

// recall takes what the release of an app has noted. Without a note, the place stays open for the project's other apps.
func (b *serverBuild) recall(app spec.App, noted api.Description) {
	if b.hadOutput = b.hadOutput || noted.HasOutput; b.place == "" {
		b.place, b.guarded = noted.BuildOn, b.guarded || len(app.Process.SecretEnv) > 0
	}
}

// remembered is what the release notes for recallPlace.
func (b *serverBuild) remembered() string { return strings.TrimPrefix(b.place, buildAuto) }

func (b *serverBuild) isAutomatic(p *project.Project) bool {
	return b.remembered() == "" && len(p.FindLockFolders()) > 0
}

// errUnfit stops the packing of modules that a server has to install itself.
var errUnfit = errors.New("the native modules do not fit the server")

// checkModules returns errUnfit, and says why, if native modules of this machine do not run on the server.
func (b *serverBuild) checkModules(ctx context.Context, client *api.Client, p *project.Project, found []bundle.Native) error {
	// A package may bring a helper for Windows along, and work without it.
	found = slices.DeleteFunc(slices.Clone(found), func(n bundle.Native) bool {
		return n.Own || slices.Equal(n.Platforms, []string{"windows"})
	})
	if len(found) == 0 || !b.isAutomatic(p) {
		return nil
	}
	server, err := b.describe(ctx, client)
	if api.IsUnknownRoute(err) { // it cannot build, and warns of the modules
		return nil
	} else if err != nil {
		return err
	}
	if p.HasOwnNode() || p.NamesItsNode() {
		server.NodeJS = ""
	}
	if ranges := p.ListNodeRanges(); b.allCurrent && !project.Satisfies(server.NodeJS, ranges) {
		server.NodeJS = "the version that the release gets" // only the build knows whether that one can be had
	}
	if server.NoWorkers { // the workers' servers may differ from it
		found = slices.DeleteFunc(found, func(n bundle.Native) bool {
			return slices.ContainsFunc(n.Platforms, func(platform string) bool { return strings.HasPrefix(platform, "linux/") })
		})
	}
	unfit := bundle.Root{Native: found}.Unfit(server.Platform, server.NodeJS)
	switch {
	case len(unfit) == 0:
		return nil
	case b.place == "" && b.guarded && b.command != "":
		if !p.Built {
			p.Say("warning: %s. To have %s run %s, with the app's secrets: -build-on server", unfit[0], server.Node, api.Word(b.command))
		}
		return nil
	}
	p.Say("%s, so %s installs and builds", unfit[0], server.Node)
	b.forced = true
	return errUnfit
}

// run has the server build the sources that the apps name, and puts the result in their place.
func (b *serverBuild) run(ctx context.Context, c *console, client *api.Client, apps []spec.App, have api.Apps) (
	made api.BuildResult, err error,
) {
	main := apps[slices.Index(spec.NamesOf(apps), project.MainApp(apps))]
	main.Name = cmp.Or(have[main.Name].Name, main.Name) // a renamed app has its secrets under the former name
	output := &lineCleaner{to: c.errs}
	made, err = api.RunSession(ctx, client, api.OpBuild, api.SessionRequest[api.BuildRequest]{Stdio: api.Stdio{Out: output, Err: output},
		Body: api.BuildRequest{App: main, Installs: b.plan.Installs, Builds: b.plan.Builds, Ignore: b.plan.Ignore, Memory: b.memory,
			NodeRanges: b.nodeRanges, Tools: b.tools, Outputs: b.outputs}})
	output.flush()
	if api.CodeOf(err) == api.CodeFailed && len(b.plan.LeftOut) > 0 {
		c.say("%s has kept these from the server: %s", bundle.IgnoreFile, strings.Join(b.plan.LeftOut[:min(len(b.plan.LeftOut), 10)], ", "))
	}
	switch {
	case api.IsUnknownRoute(err):
		return made, api.Errorf(api.CodeOutdated, "upgrade it first, or use -build-on here",
			"the server runs an older version of meshnode, which cannot build")
	case b.forced && api.ReasonOf(err) == api.ReasonNoNPM:
		return made, fmt.Errorf("%w. To send this machine's modules all the same: -build-on here", err)
	case err != nil && api.CodeOf(err) != api.CodeFailed && ctx.Err() == nil:
		return made, fmt.Errorf("the build did not finish, so nothing was deployed: %w", err)
	case err != nil && b.outdated && ctx.Err() == nil:
		return made, fmt.Errorf("%w. To build on this machine: -build-on here", err)
	case err != nil:
		return made, err
	}
	for _, note := range made.Notes {
		c.say("warning: %s", note)
	}
	if made.Name != main.Bundle.Name || len(b.plan.Installs)+len(b.plan.Builds) > 0 {
		c.say("built %s, %s", layout.Plural(made.Files, "file"), layout.HumanBytes(uint64(made.Bytes)))
	}
	for i := range apps {
		if to := &apps[i].Bundle; !to.IsZero() {
			to.Name, to.Files, to.Bytes = made.Name, made.Files, made.Bytes
		}
	}
	return made, nil
}

// lineCleaner passes on lines from a server without what a terminal would obey.
type lineCleaner struct {
	to   io.Writer
	line []byte
}

func (w *lineCleaner) Write(b []byte) (int, error) {
	const longest = 16 << 10
	for _, char := range b {
		if char != '\n' && char != '\r' {
			w.line = append(w.line, char)
		}
		if char == '\n' || char == '\r' || len(w.line) >= longest {
			w.flush()
		}
	}
	return len(b), nil
}

func (w *lineCleaner) flush() {
	if len(w.line) > 0 {
		fmt.Fprintln(w.to, "  "+screen.Coloured(string(w.line)))
	}
	w.line = w.line[:0]
}
