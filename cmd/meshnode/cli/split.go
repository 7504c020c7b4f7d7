package cli

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"meshnode/cmd/meshnode/deploy/identity"
	"meshnode/cmd/meshnode/deploy/planning"
	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/cmd/meshnode/restore"
	"meshnode/node/portable/api"
	"meshnode/node/portable/bundle/backup"
	"meshnode/node/portable/text/foldername"
	"meshnode/store/spec"
)

func splitVerb() verb {
	return verb{
		name: "split", args: "<project> [app...]", brief: "separate two projects that were deployed as one",
		more: []string{
			"The apps of the other repository, or those that you name, become a project of their own. They",
			"stop while they get a copy of the shared files that may be theirs. Steps are deleted, because",
			"they may have the other side's secrets; each project's next deploy brings its own.",
		},
		examples: []string{"meshnode split shop", "meshnode split shop blog -project blog"},
		declare: func(fs *flag.FlagSet) action {
			f := splitFlags{changeFlags: declareChange(fs)}
			fs.BoolVar(&f.yes, "yes", false, "do not ask for confirmation")
			fs.Func("project", "`name` name of the new project (default: its repository's name)", func(name string) error {
				f.project = name
				return spec.ValidateProject(name)
			})
			return func(ctx context.Context, c *console, in input) error {
				if len(in.args) == 0 || in.after != nil || f.detach {
					return usagef("name a project, and give no -detach: meshnode split shop")
				}
				return f.with(c, func(client *api.Client) error { return f.splitProject(ctx, c, client, in.args[0], in.args[1:]) })
			}
		},
	}
}

type splitFlags struct {
	*changeFlags
	yes     bool
	project string
}

func (f *splitFlags) splitProject(ctx context.Context, c *console, client *api.Client, name string, chosen []string) error {
	all, err := api.Ask(ctx, client, api.OpProjects, api.None{})
	if err != nil {
		return err
	}
	p, _ := all.Find(name)
	for _, app := range append([]string{""}, chosen...) {
		if !slices.ContainsFunc(p.Apps, func(a api.Outline) bool { return app == "" || a.Name == app }) {
			return api.Errorf(api.CodeNotFound, "see: meshnode status", "there is no project %q%s", name,
				strings.TrimSuffix(" with "+app, " with "))
		}
	}
	plan, err := identity.PlanSplit(p, chosen, f.project, all)
	if err == nil && len(p.Databases) > 0 {
		var leaving api.Apps
		leaving, err = client.Apps(ctx, plan.Leaves.Apps)
		for _, app := range plan.Leaves.Apps {
			err = cmp.Or(err, api.CheckLeavesProject(leaving[app], name, p.Databases))
		}
	}
	if err != nil {
		return err
	}
	c.say("%s keeps %s\n%s gets %s, from %s", name, strings.Join(plan.Stays.Apps, ", "), plan.Leaves.Project,
		strings.Join(plan.Leaves.Apps, ", "), plan.Leaves.Source.Origins.Latest())
	for _, step := range plan.Steps {
		c.say("the step %s is deleted; each project's next deploy brings its own, and needs -secret-env again if that flag gave it "+
			"secrets", step)
	}
	if !f.yes && c.typed && !c.confirm("Continue?") {
		c.say("meshnode: nothing was changed")
		return quiet{exitRefused}
	}
	r := f.newRunner(ctx, c, client, wording{})
	if err := f.moveApps(ctx, c, r, plan); err != nil {
		return err
	}
	if r.Succeeded() {
		c.say("check the secrets of both projects: earlier changes to %s applied to the apps of both", name)
	}
	return f.finishRollout(ctx, c, r)
}

// moveApps stops the leaving apps that have shared paths (data that outlasts releases), copies that data, deletes the steps (run-once apps
// such as migrations), and deploys the apps as the new project. It can be retried until its final action.
func (f *splitFlags) moveApps(ctx context.Context, c *console, r *rollout.Runner, plan identity.Split) (err error) {
	silentFlags := *f.changeFlags
	silentFlags.target = &target{json: true}
	client, silentRunner := r.Client, silentFlags.newRunner(ctx, c, r.Client, wording{})
	before, err := client.Apps(ctx, slices.Concat(plan.Stays.Apps, plan.Leaves.Apps))
	if err != nil {
		return err
	}
	projects, err := api.Ask(ctx, client, api.OpProjects, api.None{})
	if err != nil {
		return err
	}
	withData := addFoundData(before, projects.Data)
	var toStop []string
	for _, name := range plan.Leaves.Apps {
		if len(withData[name].Bundle.SharedPaths) > 0 && !before[name].Stopped {
			toStop = append(toStop, name)
		}
	}
	defer func() {
		if err != nil || !r.Succeeded() { // restart the stopped apps, even after Ctrl-C
			cleanupCtx := context.WithoutCancel(ctx)
			silentFlags.newRunner(cleanupCtx, c, client, wording{}).ApplyEach(cleanupCtx, toStop, rollout.Operation{Send: restartStopped})
		}
	}()
	if silentRunner.ApplyEach(ctx, toStop, rollout.Operation{Send: sendStop}); !silentRunner.Succeeded() {
		return errors.New("the split has not begun")
	}
	if err := copyToNewProject(ctx, c, client, plan, withData); err != nil {
		return err
	}
	if silentRunner.ApplyEach(ctx, plan.Steps, rollout.Operation{Send: sendDelete}); !silentRunner.Succeeded() {
		return errors.New("no app has moved, because a step could not be deleted")
	}
	current, err := client.Apps(ctx, plan.Leaves.Apps)
	var apps []spec.App
	for _, name := range plan.Leaves.Apps {
		app := before[name].Clone()
		// Lasting drops a worker replacement order that was requested for one release only.
		app.Bundle.Project, app.Order = plan.Leaves.Project, app.Order.Lasting()
		apps = append(apps, app)
	}
	if err == nil {
		sources := map[string]spec.Source{plan.Stays.Project: plan.Stays.Source}
		r.Apply(ctx, planning.NewPlan(planning.Cluster{Apps: current}, apps, planning.Options{Start: true, Grouping: planning.AsOneUnit,
			Project: plan.Leaves.Project, Source: &plan.Leaves.Source, Splits: true, SkipSteps: true}))
		if r.Succeeded() {
			_, err = api.Ask(ctx, client, api.OpRestoreRecords, api.RestoredRecords{Sources: sources})
		}
	}
	return err
}

// addFoundData returns the apps as if they declared all undeclared data, under the names that it has in a snapshot.
func addFoundData(apps api.Apps, data spec.DataMap) api.Apps {
	out := api.Apps{}
	for name, app := range apps {
		out[name] = app.Clone().WithFoundData(data)
		for i, path := range out[name].Bundle.SharedPaths {
			out[name].Bundle.SharedPaths[i] = strings.TrimPrefix(path, spec.FoundInRelease+"/")
		}
	}
	return out
}

// copyToNewProject copies the shared paths on each server. Where both projects use a path, it skips files older than the leaving apps.
func copyToNewProject(ctx context.Context, c *console, client *api.Client, plan identity.Split, apps api.Apps) error {
	uses := func(names []string, folder, rel string) bool {
		return slices.ContainsFunc(names, func(name string) bool {
			b := apps[name].Bundle
			return foldername.Of(b.Project) == folder &&
				((rel == "" && len(b.SharedPaths) > 0) || b.Overlaps(rel) ||
					slices.ContainsFunc(b.SharedPaths, func(p string) bool { return backup.Path{Name: p}.Contains(rel) }))
		})
	}
	if !slices.ContainsFunc(plan.Leaves.Apps, func(name string) bool { return len(apps[name].Bundle.SharedPaths) > 0 }) {
		return nil
	}
	snapshot, err := saveTempSnapshot(ctx, client)
	if err != nil {
		return err
	}
	defer snapshot.Close()
	firstDeploy, dst := firstDeployTime(ctx, client, plan.Leaves.Apps), foldername.Of(plan.Leaves.Project)
	copies := make(map[string][]backup.Path) // by server
	for _, p := range snapshot.Paths {
		if uses(plan.Leaves.Apps, p.Project, p.Name) {
			if copies[p.Node] = append(copies[p.Node], backup.Path{Project: dst, Name: p.Name}); uses(plan.Stays.Apps, p.Project, p.Name) {
				c.say("warning: both projects have used %s on %s; remove from it, and from shared/%s, what belongs to the other one", p,
					p.Node, dst)
			}
		}
	}
	for node, paths := range copies {
		result, err := restore.SendShared(ctx, client, node, paths, func(w *backup.Writer) error {
			_, err := backup.Read(snapshot.Reader(), func(h *tar.Header, body io.Reader) error {
				server, folder, rel, ok := backup.SplitShared(h.Name)
				isOlder := h.Typeflag != tar.TypeDir && h.ModTime.Before(firstDeploy) && uses(plan.Stays.Apps, folder, rel)
				if !ok ||
					server != node ||
					!uses(plan.Leaves.Apps, folder, rel) ||
					isOlder {
					return nil
				}
				h.Name = path.Join(backup.SharedName(node, dst), rel)
				return w.Add(h, body)
			})
			return err
		})
		for _, p := range result.Paths {
			if p.State == backup.Kept || p.State == backup.Failed {
				err = errors.Join(err, fmt.Errorf("shared/%s/%s on %s: %s", dst, p.Name, node,
					cmp.Or(p.Reason, "it has other files; move them away")))
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func saveTempSnapshot(ctx context.Context, client *api.Client) (*restore.Snapshot, error) {
	dir, err := os.MkdirTemp("", "meshnode-split")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir) // the open file stays readable
	name := filepath.Join(dir, "snapshot")
	if err := writeSnapshot(name, false, func(to io.Writer) error {
		content, err := restore.Saving{Client: client, IsPlain: true, WithoutDatabases: true}.Save(ctx, to)
		if err == nil && len(content.Missing) > 0 {
			err = fmt.Errorf("the shared files cannot be copied without %s", content.Missing[0])
		}
		return err
	}); err != nil {
		return nil, err
	}
	return openSnapshot(ctx, nil, name)
}

// firstDeployTime returns when the oldest of the apps was created, or zero if any app's first release is no longer kept.
func firstDeployTime(ctx context.Context, client *api.Client, names []string) (first time.Time) {
	for _, name := range names {
		list, err := api.Ask(ctx, client, api.OpReleases, api.None{}, name)
		if err != nil || len(list) == 0 || list[len(list)-1].Release != 1 {
			return time.Time{}
		}
		if since := list[len(list)-1].Since; first.IsZero() || since.Before(first) {
			first = since
		}
	}
	return first
}
