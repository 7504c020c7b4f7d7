package release

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/host/processes/tool"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/text/versions"
	"meshnode/store/spec"
)

func (s *source) fetchBuilderInfo(ctx context.Context) (api.Builder, error) {
	if s.server == nil {
		server, err := api.Ask(ctx, s.caller.Client, api.OpBuilder, api.None{})
		if err != nil {
			return server, err
		}
		s.server = &server
	}
	return *s.server, nil
}

// localNodeVersion returns the Node.js version that the project's modules were installed for, or "" if the project ships its own.
func (d *draft) localNodeVersion(ctx context.Context) string {
	if d.folder.HasOwnNode() {
		return ""
	}
	return tool.Output(ctx, d.folder.Root, d.Environ, "node", "--version")
}

// findNodeModel returns the app whose Node.js the release keeps. A new stage begins with that of its original.
func (d *draft) findNodeModel() string {
	record, _ := d.id.cluster.Find(d.id.Project)
	var programs, others, originals []string
	for _, app := range d.folder.Apps {
		old := d.folder.Current[app.Name]
		switch {
		case !project.UsesFiles(app):
		case old.Name == "":
			short := strings.TrimSuffix(spec.ShortName(d.id.Project, app.Name), "-"+d.Stage)
			originals = append(originals, d.id.original.NameOf(short))
		case old.IsFileServer():
			others = append(others, old.Name)
		default:
			programs = append(programs, old.Name)
		}
	}
	for _, app := range record.Apps {
		others = append(others, app.Name)
	}
	return cmp.Or(slices.Concat(programs, others, originals)...)
}

// chooseNode asks which Node.js the release gets. modulesFor is the version that uploaded native modules are tied to, or "".
func (d *draft) chooseNode(ctx context.Context, modulesFor string) (api.NodeChoice, error) {
	if !d.folder.NeedsNode() {
		return api.NodeChoice{}, nil
	}
	ranges, _ := d.folder.ListNodeRanges()
	query := api.NodeQuery{App: d.findNodeModel(), IsNew: d.isNewProject(), Ranges: ranges, ModulesFor: modulesFor}
	return api.Ask(ctx, d.Client, api.OpChooseNode, query)
}

// findRuntimes records which Node.js and tools the server must add.
func (b *builder) findRuntimes(ctx context.Context) (err error) {
	p := &b.folder
	if p.OnServer {
		b.modulesFor = ""
	}
	b.node, err = b.chooseNode(ctx, b.modulesFor)
	if err != nil {
		return err
	}
	b.reportNode()
	tools := p.ListTools()
	if !b.needsServer() &&
		(len(tools) == 0 || p.IsStatic() || !slices.ContainsFunc(p.Apps, project.UsesPackages)) {
		return nil
	}
	server, _ := b.fetchBuilderInfo(ctx) // the build reports an error, if one runs
	if server.Tools == nil {
		return nil
	}
	b.tools = slices.DeleteFunc(tools, func(name string) bool { return !p.OnServer && slices.Contains(server.Tools, name) })
	for _, name := range p.ListEntryPoints() {
		b.outputs = append(b.outputs, path.Join(".", strings.TrimPrefix(name, p.Root)))
	}
	return nil
}

func (b *builder) reportNode() {
	_, unreadable := b.folder.ListNodeRanges()
	if len(unreadable) > 0 && b.folder.NeedsNode() {
		b.Logf("warning: %s is not a version of Node.js, and is ignored; write one like 24 or lts/*", unreadable[0])
	}
	if b.node.Note != "" {
		b.Logf("%s", b.node.Note)
	}
	if b.node.Version == "" {
		return
	}
	reason := "the deployed release has it"
	if b.node.Asked != "" {
		reason = "the project asks for " + b.node.Asked
	} else if b.node.Version != b.node.Kept {
		reason = "the default of a new project"
	}
	b.decisions = append(b.decisions, Decision{"Node.js", b.node.Version, reason})
	if b.modulesFor != "" && versions.Major(b.modulesFor) != versions.Major(b.node.Version) {
		b.Logf("warning: the native modules were installed for Node.js %s, and the project runs on %s; use -build-on server", b.modulesFor,
			b.node.Version)
	}
}

// findTiedVersion returns the Node.js version that some of the modules need, or "".
func findTiedVersion(modules []bundle.NativePackage) (version string) {
	for _, module := range modules {
		version = cmp.Or(version, module.Node)
	}
	return version
}

// findForeignModule returns why one of the native modules cannot run on the servers, or "".
func (d *draft) findForeignModule(ctx context.Context, modules []bundle.NativePackage) (string, error) {
	p := &d.folder
	// Skip the project's own programs, and Windows-only helpers, which a package may ship but not need.
	modules = slices.DeleteFunc(slices.Clone(modules), func(n bundle.NativePackage) bool {
		return n.InProject || slices.Equal(n.Platforms, []string{"windows"})
	})
	if len(modules) == 0 {
		return "", nil
	}
	server, err := d.fetchBuilderInfo(ctx)
	if err != nil {
		return "", err
	}
	if p.HasOwnNode() || p.HasExplicitNode() {
		server.NodeJS = ""
	}
	if findTiedVersion(modules) != "" {
		choice, err := d.chooseNode(ctx, findTiedVersion(modules))
		if err != nil {
			return "", err
		}
		server.NodeJS = cmp.Or(choice.Version, server.NodeJS)
	}
	if server.NoWorkers { // the servers that run workers may have another architecture
		modules = slices.DeleteFunc(modules, func(n bundle.NativePackage) bool {
			return slices.ContainsFunc(n.Platforms, func(platform string) bool { return strings.HasPrefix(platform, "linux/") })
		})
	}
	problems := bundle.Root{Native: modules}.IncompatibleModules(server.Platform, server.NodeJS)
	return cmp.Or(problems...), nil
}
