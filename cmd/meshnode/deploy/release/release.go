package release

import (
	"cmp"
	"context"
	"errors"

	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

// Request is what the operator asks of a deploy.
type Request struct {
	Target    string         // a folder, a script or an app file; empty for the working directory
	Args      []string       // of the script; nil if none were given
	Options   *appfile.Flags // the app's options; Prepare leaves them unchanged
	Only      string         // some apps of the app file, like api,mailer
	Stage     string
	IsPreview bool // Stage names a preview
	// SharedEnv changes which variables and ignored paths the stage may have in common with production.
	SharedEnv []string
	Project   string // overrides the folder's identity

	Build       *string // the build command; nil if none was given
	BuildOn     string  // empty to keep the choice of the last deploy
	BuildMemory uint64  // in bytes; 0 for the server's default

	Shared      []string // files and folders that outlast releases
	ResetShared bool     // Shared replaces the previous paths

	Prefers       map[string]spec.Side // by path, if the app and the release have both changed a file
	AcceptedRisks []string             // of evidence.ListRisks

	CanaryServers, CanaryPercent int

	Schedules *bool // whether the jobs of a stage run on their schedules; nil to keep the choice of the last deploy

	DryRun, LeaveFiles, SplitData, SwitchEnv, KeepEnv, AllowProductionSecrets, Isolate bool
}

// Decision is one thing that Prepare has chosen, and why.
type Decision struct{ Subject, Choice, Reason string }

// Release is uploaded, and ready to be rolled out.
type Release struct {
	Plan      planning.Plan
	Decisions []Decision
	LocalApps []spec.App // with the paths of this machine
	HasFile   bool       // the apps come from an app file
	// SkipsBuild is set in a dry run whose files a server would have completed.
	SkipsBuild bool
	Preview    *api.Preview // nil for another deploy

	draft *draft
	apps  []spec.App
}

// Prepare builds and uploads a project. It changes no app, but creates or renews a preview.
func Prepare(ctx context.Context, c Caller, request Request) (*Release, error) {
	src, err := locate(ctx, c, request)
	if err != nil {
		return nil, err
	}
	if request.IsPreview {
		if err := src.openPreview(ctx); err != nil {
			return nil, err
		}
	}
	r, err := prepare(ctx, c, src, request)
	if err != nil && request.IsPreview && !request.DryRun {
		DiscardUnusedPreview(ctx, c.Client, src.preview)
	}
	return r, err
}

func prepare(ctx context.Context, c Caller, src *source, request Request) (*Release, error) {
	b, err := loadAndBuild(ctx, src)
	if err != nil {
		return nil, err
	}
	b.decisions = append(b.decisions, b.describeData()...)
	b.id.reportNames(c, b.folder.Apps, b.folder.Current)
	packed, err := b.upload(ctx)
	if err != nil {
		return nil, err
	}
	apps := b.assembleApps(packed)
	if err := b.addSecretFiles(ctx, apps); err != nil {
		return nil, err
	}
	b.choosePorts(apps)
	if err := b.folder.CheckSharedFiles(apps); err != nil {
		return nil, UsageError{err}
	}
	if err := b.completeRelease(ctx, apps); err != nil {
		return nil, err
	}
	if err := b.checkLostFiles(ctx, apps); err != nil {
		return nil, err
	}
	if err := b.tryStaticSite(ctx, apps); err != nil {
		return nil, err
	}
	if err := b.settleContested(ctx, apps); err != nil {
		return nil, err
	}
	if err := b.chooseScaling(ctx, apps); err != nil {
		return nil, err
	}
	b.chooseSchedules(apps)
	plan, err := b.planRelease(ctx, apps)
	return &Release{Plan: plan, Decisions: append(b.decisions, b.choice.describe()), LocalApps: b.folder.Apps, HasFile: b.isFile,
		SkipsBuild: request.DryRun && b.hasUnknownResult(), Preview: src.preview, draft: b.draft, apps: apps}, err
}

// builder takes a draft from the decision about its build to its finished files.
type builder struct {
	*draft
	facts  Facts
	choice BuildChoice
	plan   project.ServerBuild
	// What the release needs besides the project's files: Node.js version ranges, tools, and the build's output.
	tools, outputs []string
	node           api.NodeChoice
	written        project.Written // by builds on this machine
	selection      project.Selection
	private        map[string][]byte // the contents of its settings, by path
	offeredFiles   map[string]offer
	modulesFor     string // the Node.js version that the uploaded native modules need, if any
}

// loadAndBuild returns the project's apps, after any build on this machine.
func loadAndBuild(ctx context.Context, src *source) (*builder, error) {
	d, err := src.loadUnbuilt(ctx)
	b := &builder{draft: d}
	if err == nil { // an unauthorized caller fails before the build, but after the apps are known, so that the audit log names them
		_, err = api.Ask(ctx, d.Client, api.OpMissingChunks, api.ChunkNames{})
	}
	if err == nil && d.loadErr == nil {
		err = d.settleVariables(ctx)
	}
	if err == nil {
		b.facts, err = d.inspect(ctx)
	}
	if err == nil {
		b.choice, err = DecideBuild(b.facts)
	}
	// The operator's own command may write the scripts, or the files from which they are detected.
	loadsAgain := err == nil &&
		b.choice.Place == BuildHere &&
		d.command != "" &&
		(d.loadErr != nil || !d.isFile)
	d.releaseNotes(!loadsAgain)
	if errors.Is(err, errIncomplete) {
		return nil, d.suggestBuild(d.loadErr)
	}
	if err == nil {
		err = b.checkDotenvFiles(ctx)
	}
	if err != nil {
		return nil, err
	}
	b.announceChoice()
	if b.choice.Place == BuildHere {
		err = b.runLocalBuild(ctx)
	} else if b.facts.BuildOn == BuildHere {
		b.written = b.describeBuild(b.facts).Record.ReadWritten(b.describeBuildSettings(ctx))
	}
	if err == nil && loadsAgain {
		b.draft, err = src.loadBuilt(ctx)
	}
	if err == nil {
		err = b.settleVariables(ctx)
	}
	if err != nil {
		return nil, err
	}
	b.folder.IncludeWorkspace()
	return b, cmp.Or(b.checkRoot(), b.folder.Check())
}

func (b *builder) announceChoice() {
	b.folder.OnServer = b.choice.Place == BuildOnServer
	if b.choice.Place != "" && !b.choice.IsRequested {
		b.Logf("%s, so %s", b.choice.Reason, b.choice.describe().Choice)
	}
	if b.choice.Warning != "" {
		b.Logf("warning: %s", b.choice.Warning)
	}
	if b.folder.OnServer && b.choice.IsStale {
		b.warnOfShellVariables()
	}
}
