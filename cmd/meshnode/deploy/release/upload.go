package release

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"runtime"
	"strings"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/bundle"
	"meshnode/store/spec"
)

// errForeignModules aborts packing, so that a server can install the modules instead.
var errForeignModules = errors.New("the native modules do not fit the server")

// upload packs the project's files into a bundle, and sends the chunks that the node lacks.
func (b *builder) upload(ctx context.Context) (spec.Bundle, error) {
	p := &b.folder
	codec, err := bundle.NewCodec(runtime.NumCPU())
	if err != nil {
		return spec.Bundle{}, err
	}
	up := &project.Uploader{Client: b.Client, Codec: codec, DryRun: b.DryRun, Progress: func(sent uint64) {
		b.Logf("%s: %s uploaded so far", filepath.Base(p.Root), layout.HumanBytes(sent))
	}}
	result, err := b.sendFiles(ctx, up)
	if errors.Is(err, errForeignModules) {
		b.choice = b.facts.chooseServer()
		b.announceChoice()
		result, err = b.sendFiles(ctx, up)
	}
	if err != nil {
		return spec.Bundle{}, err
	}
	if b.choice.Place == "" && !b.DryRun {
		b.describeBuild(b.facts).Record.Adopt(b.facts.Output)
	}
	for _, note := range result.Notes {
		b.Logf("warning: %s", note)
	}
	b.private = result.Private
	b.reportSelection()
	b.Logf("%s: %s, %s; %s %s", filepath.Base(p.Root), layout.Plural(result.Files, "file"), layout.HumanBytes(uint64(result.Bytes)),
		layout.HumanBytes(up.Sent.Load()), map[bool]string{false: "uploaded", true: "to upload"}[b.DryRun])
	p.NodeBinaries, p.PnPLoaders = result.NodePaths, result.YarnPnPLoaders
	return spec.Bundle{Name: result.Name.String(), Files: result.Files, Bytes: result.Bytes, Build: b.command,
		Revision: b.readGitRevision(ctx)}, nil
}

func (b *builder) sendFiles(ctx context.Context, up *project.Uploader) (_ bundle.Result, err error) {
	p := &b.folder
	src := bundle.Source{Start: p.TracksStart, Kind: p.Kind, BuildOn: b.facts.explicitBuildOn(), Secrets: p.Secrets, Store: up.Upload,
		Missing: up.FindMissing}
	if p.OnServer {
		src.Ignore, err = b.planServerBuild(ctx)
	} else {
		src.HasOutput = b.facts.expectsOutput()
		src.Node, src.Ignore = b.localNodeVersion(ctx), p.KeepOnlyServed(b.Shared)
		src.CheckNative = func(found []bundle.NativePackage) error { return b.checkNativeModules(ctx, found) }
	}
	if err != nil {
		return bundle.Result{}, err
	}
	src.Dir, src.From, src.Cache = p.Root, project.Origin(filepath.Join(p.Root, p.Subdir)), project.ChunkCache(b.cacheFolder(), p.Root)
	if err := b.selectFiles(ctx, &src); err != nil {
		return bundle.Result{}, err
	}
	if b.Stage != "" {
		src.IsEdited, src.Edit = b.isEnvFile, b.editEnvFile
	}
	src.Progress = (&packProgress{logf: b.Logf, name: filepath.Base(p.Root)}).reportProgress
	return bundle.Pack(ctx, src)
}

func (b *builder) checkNativeModules(ctx context.Context, modules []bundle.NativePackage) (err error) {
	b.modulesFor = findTiedVersion(modules)
	if !b.facts.mayMoveToServer() {
		return nil
	}
	b.facts.ForeignModules, err = b.findForeignModule(ctx, modules)
	if err == nil && b.facts.chooseServer().Place != "" {
		return errForeignModules
	}
	return err
}

// planServerBuild returns the ignore lines that keep the upload to the sources.
func (b *builder) planServerBuild(ctx context.Context) ([]string, error) {
	p := &b.folder
	b.plan = p.PlanServerBuild(b.command)
	if err := b.checkRoot(); err != nil {
		return nil, err
	}
	b.plan.Ignore = append(b.plan.Ignore, p.KeepOnlyServed(b.Shared)...)
	if len(b.plan.Installs) > 0 {
		p.CheckLockFiles()
	}
	return p.ExcludeGenerated(ctx, b.plan, b.Environ, b.Shared), nil
}

// joinFirst lists the first names, and counts the others.
func joinFirst(names []string) string {
	const shown = 10
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}

type packProgress struct {
	logf        func(format string, args ...any)
	name        string
	lastQuarter int64
}

func (p *packProgress) reportProgress(done, total int64) {
	if quarter := done * 4 / max(total, 1); quarter > p.lastQuarter && quarter < 4 && total >= rollout.LargeUpload {
		p.lastQuarter = quarter
		p.logf("%s: %s of %s packed", p.name, layout.HumanBytes(uint64(done)), layout.HumanBytes(uint64(total)))
	}
}
