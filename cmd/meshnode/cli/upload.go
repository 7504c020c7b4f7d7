package cli

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"
	"runtime"
	"strings"

	"meshnode/cmd/meshnode/layout"
	"meshnode/cmd/meshnode/project"
	"meshnode/cmd/meshnode/rollout"
	"meshnode/node/api"
	"meshnode/node/bundle"
	"meshnode/store/spec"
)

// pack carries out the build, takes the files of a project, and brings those to the node that it lacks.
func (f *deployFlags) pack(ctx context.Context, c *console, client *api.Client, p *project.Project) (spec.Bundle, error) {
	made := spec.Bundle{}
	// One request ahead of the parallel ones: a caller that may not deploy is refused once, and before the build.
	if _, err := api.Ask(ctx, client, api.OpMissingChunks, api.ChunkNames{}); err != nil {
		return made, err
	}
	for _, app := range p.Apps {
		made.Build = cmp.Or(made.Build, app.Bundle.Build)
	}
	made.Build = f.buildOr(made.Build)
	if err := f.buildUnlessOnServer(ctx, c, client, p, made.Build); err != nil {
		return made, err
	}
	codec, err := bundle.NewCodec(runtime.NumCPU())
	if err != nil {
		return made, err
	}
	up := &project.Uploader{Client: client, Codec: codec, DryRun: f.dryRun, Progress: func(sent uint64) {
		c.say("%s: %s uploaded so far", filepath.Base(p.Root), layout.HumanBytes(sent))
	}}
	result, err := f.sendFiles(ctx, c, up, p, made.Build)
	if errors.Is(err, errUnfit) {
		f.leaveToServer(p)
		result, err = f.sendFiles(ctx, c, up, p, made.Build)
	}
	if err != nil {
		return made, err
	}
	for _, note := range result.Notes {
		c.say("warning: %s", note)
	}
	warnOfEnvFiles(ctx, c, p.Root, result.EnvFiles)
	c.say("%s: %s, %s; %s %s", filepath.Base(p.Root), layout.Plural(result.Files, "file"),
		layout.HumanBytes(uint64(result.Bytes)),
		layout.HumanBytes(up.Sent.Load()), map[bool]string{false: "uploaded", true: "to upload"}[f.dryRun])
	p.Nodes, p.Loaders = result.Nodes, result.Loaders
	made.Name, made.Files, made.Bytes = result.Name.String(), result.Files, result.Bytes
	made.Revision = readRevision(ctx, c, p)
	return made, nil
}

// sendFiles sends the project as it is, or only its sources if a server builds.
func (f *deployFlags) sendFiles(ctx context.Context, c *console, up *project.Uploader, p *project.Project,
	build string) (bundle.Result, error) {
	from := bundle.Source{Start: p.Follows, Kind: p.Kind, BuildOn: f.server.remembered(), Secrets: p.Secrets, Keep: up.Keep,
		Missing: up.Missing, HasOutput: f.server.hasOutput && f.id.cluster.Recording}
	if p.OnServer {
		if f.server.plan = p.PlanServerBuild(build); checkRoot(c, p.Root) != nil {
			return bundle.Result{}, checkRoot(c, p.Root)
		}
		f.server.plan.Ignore = append(f.server.plan.Ignore, p.KeepOnlyServed(f.shared)...)
		if len(f.server.plan.Installs) > 0 {
			p.WarnOfLockFiles()
		}
		var ignored []string
		if from.Ignore, ignored = p.ExcludeResults(ctx, f.server.plan, c.environ, f.shared); len(ignored) > 0 {
			c.say("the server builds, so the folders that git ignores stay behind: %s; a line such as !%s in %s sends one",
				strings.Join(ignored[:min(len(ignored), 10)], ", "), ignored[0], bundle.IgnoreFile)
		}
	} else {
		from.Node, from.Ignore = localNodeVersion(ctx, c, p), p.KeepOnlyServed(f.shared)
		from.Accept = func(found []bundle.Native) error { return f.server.checkModules(ctx, up.Client, p, found) }
	}
	f.server.findRuntimes(ctx, up.Client, p, from.Node)
	from.Dir, from.From, from.Cache = p.Root, project.Origin(filepath.Join(p.Root, p.Within)), project.ChunkCache(c.cacheFolder(), p.Root)
	from.Progress = (&quarters{c: c, what: filepath.Base(p.Root)}).show
	return bundle.Pack(ctx, from)
}

func (c *console) cacheFolder() string {
	return cmp.Or(c.variable("XDG_CACHE_HOME"), filepath.Join(c.variable("HOME"), ".cache"))
}

// quarters says how far something large is, four times.
type quarters struct {
	c    *console
	what string
	said int64
}

func (q *quarters) show(done, total int64) {
	if part := done * 4 / max(total, 1); part > q.said && part < 4 && total >= rollout.LargeUpload {
		q.said = part
		q.c.say("%s: %s of %s packed", q.what, layout.HumanBytes(uint64(done)), layout.HumanBytes(uint64(total)))
	}
}
