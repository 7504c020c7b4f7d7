package release

import (
	"context"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/text/shellline"
	"meshnode/store/spec"
)

// Facts are all that DecideBuild knows. Those that cannot matter are not gathered.
type Facts struct {
	BuildHistory
	// WasSentAsIs is set for a project that no server has built. Its output may contain its packages.
	WasSentAsIs bool

	Command      string // a build command other than the scripts of package.json
	CommandLacks string // why the local packages cannot run it

	HasNoApps   bool   // the apps cannot be loaded before a build
	LacksSource bool   // a script is missing that does not look like the output of a build
	Missing     string // an entry point that does not exist, relative to the project

	UsesPackages, IsStatic, IsStandalone   bool
	HasLockFile, IsInstalled, HasNoModules bool
	ModulesProblem                         string // why the packages do not match the lock file
	ForeignModules                         string // why a native module cannot run on the servers

	HasBuildScript, BuildMayUseDatabase bool
	Output                              project.Output

	HasInstallScript bool
	Unexplained      string // something that git ignores, and that those scripts may have written
}

// BuildHistory is what earlier deploys mean for a build.
type BuildHistory struct {
	BuildOn    string // of the request, or else of the last deploy; BuildAuto also means that a server has built before
	HasSecrets bool
	HadOutput  bool
}

// fetch asks for one app after the other, until one has a BuildOn.
func (h *BuildHistory) fetch(ctx context.Context, client *api.Client, apps []string) {
	for _, name := range apps {
		if h.BuildOn != "" && (h.BuildOn != BuildHere || h.HadOutput) {
			return
		}
		desc, err := api.Ask(ctx, client, api.OpDescribe, api.None{}, name)
		if err == nil && !desc.App.Bundle.IsZero() {
			h.inherit(desc.App, desc)
		}
	}
}

func (h *BuildHistory) inherit(app spec.App, desc api.Description) {
	h.HadOutput = h.HadOutput || desc.HasOutput
	if h.BuildOn == "" {
		h.BuildOn, h.HasSecrets = desc.BuildOn, h.HasSecrets || len(app.SecretVariables()) > 0
	}
}

// explicitBuildOn returns the value to store in the release; "" means auto.
func (h BuildHistory) explicitBuildOn() string { return strings.TrimPrefix(h.BuildOn, BuildAuto) }

// keepsSecretsFromBuilds is true if no build has had the app's secrets yet. With them, its tests might reach a live database.
func (h BuildHistory) keepsSecretsFromBuilds() bool { return h.BuildOn == "" && h.HasSecrets }

func (d *draft) inspect(ctx context.Context) (f Facts, err error) {
	p := &d.folder
	f = Facts{BuildHistory: d.history, Command: d.command, CommandLacks: explainMissingPackages(p, d.command),
		HasNoApps: len(p.Apps) == 0, LacksSource: d.loadErr != nil && !d.mayBeGenerated,
		Missing:      strings.TrimPrefix(p.FindMissing(), p.Root+"/"),
		UsesPackages: slices.ContainsFunc(p.Apps, project.UsesPackages), IsStatic: p.IsStatic(),
		HasLockFile: len(p.FindLockFolders()) > 0, IsInstalled: p.IsInstalled()}
	if f.mayMoveToServer() && (f.Command != "" || d.loadErr != nil) { // otherwise packing finds them, and the choice is made again
		native, _ := bundle.FindNative(p.InstallRoot(), d.localNodeVersion(ctx)) // packing reports read errors
		f.ForeignModules, err = d.findForeignModule(ctx, native)
	}
	if err != nil ||
		f.Command != "" ||
		!f.UsesPackages ||
		f.chooseServer().Place != "" {
		return f, err
	}
	m, _ := project.ReadManifest(p.Root)
	f.IsStandalone = m.IsStandalone(p.Root) && f.IsInstalled
	f.ModulesProblem, f.HasNoModules = p.CheckModules()
	f.HasBuildScript, f.BuildMayUseDatabase = p.HasBuild() && !f.IsStandalone, p.BuildMayUseDatabase("")
	f.WasSentAsIs = f.BuildOn != BuildAuto &&
		slices.ContainsFunc(p.Apps, func(app spec.App) bool { return !p.Current[app.Name].Bundle.IsZero() })
	if f.HasBuildScript {
		f.Output = p.CheckOutput(ctx, d.describeBuild(f))
	}

	f.HasInstallScript = p.HasInstallScript() && !f.IsStandalone
	isRecorded := f.BuildOn == BuildHere && d.describeBuild(f).Record.ReadWritten(d.describeBuildSettings(ctx)).IsWhole
	if (f.expectsOutput() || f.HasInstallScript) && !isRecorded {
		f.Unexplained, err = d.findUnexplained(ctx)
	}
	return f, err
}

func (d *draft) describeBuild(f Facts) project.BuildContext {
	return project.BuildContext{Environ: d.Environ, Shared: d.Shared, WasSentAsIs: f.WasSentAsIs,
		Record: project.FindBuildRecord(d.cacheFolder(), filepath.Join(d.folder.Root, d.folder.Subdir))}
}

var runScriptPattern = regexp.MustCompile(`^(npm|pnpm|yarn|bun) run ([\w:-]+)$|^(yarn|pnpm) (build)$`)

// explainMissingPackages returns why the local node_modules cannot run a plain "npm run <script>" or similar command, or "".
func explainMissingPackages(p *project.Project, command string) string {
	match := runScriptPattern.FindStringSubmatch(command)
	m, _ := project.ReadManifest(p.Root)
	if match == nil || shellline.InstallsOwnFolder(m.Scripts["pre"+match[2]+match[4]]+";"+m.Scripts[match[2]+match[4]]) {
		return ""
	}
	if !p.IsInstalled() && len(m.Deps)+len(m.DevDeps) > 0 {
		return noModules
	}
	reason, _ := p.CheckModules()
	return reason
}
