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

// serverBuild decides whether a project is built on a server or on this machine, and runs the server build.
type serverBuild struct {
	rejectProdSecrets bool // fail the build of a stage (a copy of a project) if it has a production secret

	buildOn         string // from -build-on or the last deploy; empty = not known yet
	memory          uint64 // -build-memory, in bytes; 0 = the server's default
	plan            project.ServerBuild
	forcedByModules bool   // incompatible native modules forced a server build
	unbuilt         bool   // the project's scripts may be missing until it is built
	command         string // from -build or the app file
	// protectSecrets: the app has secrets and was never built on a server, where its build might use them to test against a live database.
	protectSecrets     bool
	forcedByStaleFiles bool     // missing or outdated local files forced a server build
	localCmd           string   // installs and builds on this machine; empty if not needed
	localDir           string   // working directory of localCmd
	variables          []string // for a local build that runs before the apps are known
	// Whether this release and the previous one contain build output.
	hasOutput, hadOutput bool
	// The Node.js version ranges, tools and build outputs that the release needs besides the project's files.
	nodeRanges, tools, outputs []string
	allUpgraded                bool         // all servers can use the programs that a build adds to a release
	builder                    *api.Builder // cached by fetchBuilderInfo
}

func (b *serverBuild) fetchBuilderInfo(ctx context.Context, client *api.Client) (api.Builder, error) {
	if b.builder == nil {
		server, err := api.Ask(ctx, client, api.OpBuilder, api.None{})
		if err != nil {
			return server, err
		}
		b.builder = &server
	}
	return *b.builder, nil
}

func (b *serverBuild) hasWork(p *project.Project) bool {
	return p.OnServer || len(b.nodeRanges)+len(b.tools) > 0
}

// findRuntimes records which Node.js and tools the server must add. localNode is the Node.js version that installed the local packages.
func (b *serverBuild) findRuntimes(ctx context.Context, client *api.Client, p *project.Project, localNode string) {
	b.nodeRanges, b.tools, b.outputs = nil, nil, nil
	ranges, tools := p.ListNodeRanges(), p.ListTools()
	if !p.OnServer && (len(ranges)+len(tools) == 0 || p.IsStatic() || !slices.ContainsFunc(p.Apps, project.UsesPackages)) {
		return
	}
	server, err := b.fetchBuilderInfo(ctx, client)
	if err != nil { // reported by the build, if one runs
		return
	}
	if !project.Satisfies(server.NodeJS, ranges) {
		if b.nodeRanges = ranges; !p.OnServer && project.Satisfies(localNode, ranges) { // native modules may need this major version
			major, _, _ := strings.Cut(strings.TrimPrefix(localNode, "v"), ".")
			b.nodeRanges = append(ranges, major)
		}
	}
	if server.Tools == nil || !b.allUpgraded {
		if b.nodeRanges = nil; !project.Satisfies(server.NodeJS, ranges) {
			p.Logf("warning: the project asks for Node.js %s, and runs on the servers' %s; it is fetched once all servers are upgraded",
				ranges[0],
				server.NodeJS)
		}
		return
	}
	b.tools = slices.DeleteFunc(tools, func(name string) bool { return !p.OnServer && slices.Contains(server.Tools, name) })
	for _, name := range p.ListEntryPoints() {
		b.outputs = append(b.outputs, path.Join(".", strings.TrimPrefix(name, p.Root)))
	}
}

func (b *serverBuild) declareFlags(fs *flag.FlagSet) {
	fs.Func("build-on", "`place` where to install and build: server, here, or auto (a server, unless the folder is ready to run)",
		func(value string) error {
			b.buildOn = cmp.Or(value, buildAuto)
			return config.OneOf(b.buildOn, []string{buildAuto, buildServer, buildHere})
		})
	fs.Func("build-memory", "`size` memory for a build on a server (default three quarters of what is free there)",
		func(value string) (err error) {
			if b.memory, err = appfile.ParseBytes(value); err == nil && b.memory < 16<<20 {
				return fmt.Errorf("%q is too little; give a size with its unit, like 2G", value)
			}
			return err
		})
}

// loadBuildOn takes -build-on from the last deploy of one of the apps, unless it is already known.
func (b *serverBuild) loadBuildOn(ctx context.Context, client *api.Client, apps []string) {
	for _, name := range apps {
		if b.buildOn != "" && (b.buildOn != buildHere || b.hadOutput) {
			return
		}
		if d, err := api.Ask(ctx, client, api.OpDescribe, api.None{}, name); err == nil && !d.App.Bundle.IsZero() {
			b.inheritSettings(d.App, d)
		}
	}
}

// inheritSettings copies the build settings of an app's last release. If it has no -build-on, another app may still supply one.
func (b *serverBuild) inheritSettings(app spec.App, desc api.Description) {
	if b.hadOutput = b.hadOutput || desc.HasOutput; b.buildOn == "" {
		b.buildOn, b.protectSecrets = desc.BuildOn, b.protectSecrets || len(app.Process.SecretEnv) > 0
	}
}

// explicitBuildOn returns the -build-on value to store in the release for loadBuildOn; "" means auto.
func (b *serverBuild) explicitBuildOn() string { return strings.TrimPrefix(b.buildOn, buildAuto) }

func (b *serverBuild) canAutoSelect(p *project.Project) bool {
	return b.explicitBuildOn() == "" && len(p.FindLockFolders()) > 0
}

// errIncompatibleModules aborts packing, so that a server can install the modules instead.
var errIncompatibleModules = errors.New("the native modules do not fit the server")

func (b *serverBuild) checkNativeModules(ctx context.Context, client *api.Client, p *project.Project,
	modules []bundle.NativePackage) error {
	// Skip the project's own programs, and Windows-only helpers, which a package may ship but not need.
	modules = slices.DeleteFunc(slices.Clone(modules), func(n bundle.NativePackage) bool {
		return n.InProject || slices.Equal(n.Platforms, []string{"windows"})
	})
	if len(modules) == 0 || !b.canAutoSelect(p) {
		return nil
	}
	server, err := b.fetchBuilderInfo(ctx, client)
	if api.IsUnknownRoute(err) { // an older server cannot build, and warns of the modules itself
		return nil
	} else if err != nil {
		return err
	}
	if p.HasOwnNode() || p.HasExplicitNode() {
		server.NodeJS = ""
	}
	if ranges := p.ListNodeRanges(); b.allUpgraded && !project.Satisfies(server.NodeJS, ranges) {
		server.NodeJS = "the version that the release gets" // a placeholder: the exact version is only known in the build
	}
	if server.NoWorkers { // the servers that run workers may have another architecture
		modules = slices.DeleteFunc(modules, func(n bundle.NativePackage) bool {
			return slices.ContainsFunc(n.Platforms, func(platform string) bool { return strings.HasPrefix(platform, "linux/") })
		})
	}
	problems := bundle.Root{Native: modules}.IncompatibleModules(server.Platform, server.NodeJS)
	switch {
	case len(problems) == 0:
		return nil
	case b.buildOn == "" && b.protectSecrets && b.command != "":
		if !p.Built {
			p.Logf("warning: %s. To have %s run %s, with the app's secrets: -build-on server", problems[0], server.Node,
				api.ShellQuote(b.command))
		}
		return nil
	}
	p.Logf("%s, so %s installs and builds", problems[0], server.Node)
	b.forcedByModules = true
	return errIncompatibleModules
}

// runBuild has the server build the apps' bundle (their packed sources), and points the apps at the resulting bundle.
func (b *serverBuild) runBuild(ctx context.Context, c *console, client *api.Client, apps []spec.App, current api.Apps) (
	result api.BuildResult, err error,
) {
	main := apps[slices.Index(spec.NamesOf(apps), project.MainApp(apps))]
	main.Name = cmp.Or(current[main.Name].Name, main.Name) // a renamed app's secrets are stored under its previous name
	output := &lineSanitizer{out: c.errs}
	request := api.SessionRequest[api.BuildRequest]{Stdio: api.Stdio{Out: output, Err: output},
		Body: api.BuildRequest{App: main, Installs: b.plan.Installs, Builds: b.plan.Builds, Ignore: b.plan.Ignore, Memory: b.memory,
			NodeRanges: b.nodeRanges, Tools: b.tools, Outputs: b.outputs, CheckStage: b.rejectProdSecrets}}
	if result, err = api.RunSession(ctx, client, api.OpBuild, request); api.IsUnknownField(err, "check_stage") {
		request.Body.CheckStage = false // an older server cannot check; the user was already warned of shared secrets
		result, err = api.RunSession(ctx, client, api.OpBuild, request)
	}
	output.flush()
	if api.CodeOf(err) == api.CodeFailed && len(b.plan.SourceIgnore) > 0 {
		c.say("%s excluded these from the upload: %s", bundle.IgnoreFile,
			strings.Join(b.plan.SourceIgnore[:min(len(b.plan.SourceIgnore), 10)], ", "))
	}
	switch {
	case api.IsUnknownRoute(err):
		return result, api.Errorf(api.CodeOutdated, "upgrade it first, or use -build-on here",
			"the server runs an older version of meshnode, which cannot build")
	case b.forcedByModules && api.ReasonOf(err) == api.ReasonNoNPM:
		return result, fmt.Errorf("%w. To send this machine's modules anyway: -build-on here", err)
	case err != nil && api.CodeOf(err) != api.CodeFailed && api.CodeOf(err) != api.CodeConflict && ctx.Err() == nil:
		return result, fmt.Errorf("the build did not finish, so nothing was deployed: %w", err)
	case api.CodeOf(err) == api.CodeFailed && b.forcedByStaleFiles && ctx.Err() == nil:
		return result, fmt.Errorf("%w. To build on this machine: -build-on here", err)
	case err != nil:
		return result, err
	}
	for _, note := range result.Notes {
		c.say("warning: %s", note)
	}
	if result.Name != main.Bundle.Name || len(b.plan.Installs)+len(b.plan.Builds) > 0 {
		c.say("built %s, %s", layout.Plural(result.Files, "file"), layout.HumanBytes(uint64(result.Bytes)))
	}
	for i := range apps {
		if to := &apps[i].Bundle; !to.IsZero() {
			to.Name, to.Files, to.Bytes = result.Name, result.Files, result.Bytes
		}
	}
	return result, nil
}

// lineSanitizer forwards a server's output line by line, without terminal control sequences other than colours.
type lineSanitizer struct {
	out  io.Writer
	line []byte
}

func (w *lineSanitizer) Write(b []byte) (int, error) {
	const maxLineBytes = 16 << 10
	for _, char := range b {
		if char != '\n' && char != '\r' {
			w.line = append(w.line, char)
		}
		if char == '\n' || char == '\r' || len(w.line) >= maxLineBytes {
			w.flush()
		}
	}
	return len(b), nil
}

func (w *lineSanitizer) flush() {
	if len(w.line) > 0 {
		fmt.Fprintln(w.out, "  "+screen.ColouredLine(string(w.line)))
	}
	w.line = w.line[:0]
}
