package release

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/cmd/meshnode/display/layout"
	"meshnode/cmd/meshnode/display/screen"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/store/spec"
)

func (b *builder) needsServer() bool { return b.hasUnknownResult() || b.node.Version != "" }

// hasUnknownResult reports whether only the server's build can tell if the files change.
func (b *builder) hasUnknownResult() bool {
	return b.folder.OnServer ||
		len(b.tools) > 0 ||
		(b.node.Version != "" && b.node.Kept != "" && b.node.KeptSources == "")
}

// completeRelease runs the server build, if any, and points the apps at the release's own Node.js and Yarn Plug'n'Play (PnP) loaders.
func (b *builder) completeRelease(ctx context.Context, apps []spec.App) error {
	p := &b.folder
	if err := b.findRuntimes(ctx); err != nil {
		return err
	}
	isSame := b.node.Version == b.node.Kept && findApp(apps, project.MainApp(apps)).Bundle.Name == b.node.KeptSources
	switch {
	case b.DryRun && !b.hasUnknownResult() && !isSame:
	case b.needsServer() && b.DryRun: // a dry run skips the build, so assume the same output as last time
		for i, app := range apps { // the new bundle holds only sources, so comparing it would show a false change
			if old, to := p.Current[app.Name].Bundle, &apps[i].Bundle; !old.IsZero() {
				to.Name, to.Files, to.Bytes = old.Name, old.Files, old.Bytes
			}
		}
		for _, app := range p.Current {
			if len(app.Command) > 0 && strings.HasSuffix(app.Command[0], "/"+bundle.ProjectNodePath) {
				p.NodeBinaries = append(p.NodeBinaries, strings.TrimPrefix(app.Command[0], spec.InRelease+"/"))
			}
			for _, arg := range app.Command {
				p.PnPLoaders = append(p.PnPLoaders, strings.TrimPrefix(arg, spec.InRelease+"/"))
			}
		}
	case b.needsServer():
		result, err := b.runServerBuild(ctx, apps)
		if err != nil {
			return err
		} else if p.OnServer {
			p.NodeBinaries, p.PnPLoaders = result.Nodes, result.Loaders
		}
	}
	for i, app := range apps {
		apps[i] = p.WithPnPLoaders(p.UseOwnNode(app))
	}
	return nil
}

func findApp(apps []spec.App, name string) spec.App {
	return apps[slices.Index(spec.NamesOf(apps), name)]
}

func (b *builder) newBuildRequest(apps []spec.App) api.BuildRequest {
	main := findApp(apps, project.MainApp(apps))
	owner := main
	if b.folder.OnServer && len(b.folder.Apps) > 1 {
		owner = findApp(apps, project.FindBuildOwner(b.folder.Apps))
		main.Env = project.MergeBuildEnv(apps, owner.Name)
	}
	for _, app := range []*spec.App{&main, &owner} { // a renamed app's secrets are stored under its previous name
		app.Name = cmp.Or(b.folder.Current[app.Name].Name, app.Name)
		app.Project = b.id.Project // its shared folder may have the name of another project
	}
	request := api.BuildRequest{App: main, Installs: b.plan.Installs, Builds: b.plan.Builds, Ignore: b.plan.Ignore, Memory: b.BuildMemory,
		NodeJS: b.node, Tools: b.tools, Outputs: b.outputs,
		CheckStage: b.Stage != "" && !b.AllowProductionSecrets && b.folder.OnServer}
	if owner.Name != main.Name {
		request.Owner = &owner
	}
	return request
}

// runServerBuild has the server build the apps' bundle (their packed sources), and points the apps at the resulting bundle.
func (b *builder) runServerBuild(ctx context.Context, apps []spec.App) (result api.BuildResult, err error) {
	output := &lineSanitizer{out: b.Output}
	request := api.SessionRequest[api.BuildRequest]{Stdio: api.Stdio{Out: output, Err: output}, Body: b.newBuildRequest(apps)}
	result, err = api.RunSession(ctx, b.Client, api.OpBuild, request)
	output.flush()
	if api.CodeOf(err) == api.CodeFailed && len(b.plan.SourceIgnore) > 0 {
		b.Logf("%s excluded these from the upload: %s", bundle.IgnoreFile, joinFirst(b.plan.SourceIgnore))
	}
	switch migration := b.suggestMigration(output.lacksTable); {
	case b.facts.ForeignModules != "" && api.ReasonOf(err) == api.ReasonNoNPM:
		return result, fmt.Errorf("%w. To send this machine's modules anyway: -build-on here", err)
	case err != nil &&
		api.CodeOf(err) != api.CodeFailed &&
		api.CodeOf(err) != api.CodeConflict &&
		ctx.Err() == nil:
		return result, fmt.Errorf("the build did not finish, so nothing was deployed: %w", err)
	case api.CodeOf(err) == api.CodeFailed && migration != "" && ctx.Err() == nil:
		return result, fmt.Errorf("%w. %s", err, migration)
	case api.CodeOf(err) == api.CodeFailed &&
		b.choice.IsStale &&
		b.folder.OnServer &&
		ctx.Err() == nil:
		return result, fmt.Errorf("%w. To build on this machine: -build-on here", err)
	case err != nil:
		return result, err
	}
	for _, note := range result.Notes {
		b.Logf("warning: %s", note)
	}
	if len(b.plan.Installs)+len(b.plan.Builds)+len(b.tools) > 0 {
		b.Logf("built %s, %s", layout.Plural(result.Files, "file"), layout.HumanBytes(uint64(result.Bytes)))
	}
	for i := range apps {
		if to := &apps[i].Bundle; !to.IsZero() {
			to.Name, to.Files, to.Bytes = result.Name, result.Files, result.Bytes
		}
	}
	return result, nil
}

func (d *draft) warnOfShellVariables() {
	for _, entry := range d.Environ {
		name, _, _ := strings.Cut(entry, "=")
		if project.IsPublic(entry) && !slices.ContainsFunc(d.folder.Apps,
			func(app spec.App) bool { return app.Env[name]+app.Process.SecretEnv[name] != "" }) {
			d.Logf("warning: the server's build lacks %s of your shell; give it with -env, or use -build-on here", name)
		}
	}
}

// lineSanitizer forwards a server's output line by line, without terminal control sequences other than colours.
type lineSanitizer struct {
	out        io.Writer
	line       []byte
	lacksTable bool // a line has said that the database lacks a table or column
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
		w.lacksTable = w.lacksTable || missingTableRE.Match(w.line)
		fmt.Fprintln(w.out, "  "+screen.ColouredLine(string(w.line)))
	}
	w.line = w.line[:0]
}
