package release

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"meshnode/cmd/meshnode/deploy/kinds"
	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/cmd/meshnode/display/screen"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/bundle"
	"meshnode/node/portable/bundle/trial"
	"meshnode/node/portable/text/hints"
	"meshnode/store/spec"
)

const maxShownFaults = 3

// tryStaticSite refuses a detected static site that is broken or has private files, and gives it its base path.
func (b *builder) tryStaticSite(ctx context.Context, apps []spec.App) error {
	i := slices.IndexFunc(apps, spec.App.IsFileServer)
	if i < 0 || b.isFile {
		return nil
	}
	if b.recipe.Root == "" {
		b.warnOfPrivateFiles(ctx, apps[i])
		return nil
	}
	app, old := &apps[i], b.folder.Current[apps[i].Name]
	request := b.newFilesTrial(*app)
	if !old.IsFileServer() || findBasePath(old.Web) != "" { // a site that works at / stays there
		request.Base = b.recipe.Base
	}
	var result api.TrialResult
	var err error
	switch {
	case !b.DryRun:
		result, err = api.Ask(ctx, b.Client, api.OpTryFiles, request)
	case b.folder.OnServer && request.IsBuilt: // there is no output to look at
		b.setBasePath(app, cmp.Or(findBasePath(old.Web), request.Base))
		return nil
	default:
		result, err = trial.TryFolder(b.folder.Root, request, b.selection.IsLocal)
	}
	if err == nil {
		err = b.judgeFiles(ctx, *app, result.Faults)
	}
	if err == nil {
		b.setBasePath(app, result.Base)
	}
	return err
}

// warnOfPrivateFiles is for a folder that the operator has named, perhaps long before these files came.
func (d *draft) warnOfPrivateFiles(ctx context.Context, app spec.App) {
	if d.DryRun {
		return
	}
	result, _ := api.Ask(ctx, d.Client, api.OpTryFiles, d.newFilesTrial(app)) // on error, there is nothing to warn of
	faults := slices.DeleteFunc(result.Faults, func(f api.TrialFault) bool { return !f.IsPrivateFile() })
	if len(faults) > 0 {
		d.Logf("warning: in the public files of %s, %s", app.Name, describeFaults(faults))
	}
}

func (d *draft) newFilesTrial(app spec.App) api.FilesTrial {
	root := path.Join(".", strings.TrimPrefix(app.Command[len(app.Command)-1], spec.InRelease))
	request := api.FilesTrial{Bundle: app.Bundle.Name, Root: root, IsBuilt: project.HasBuildScript(d.Dir), Mount: app.Web.Mount()}
	if slices.Contains(app.Command, "-spa") {
		request.Fallback = app.Env[kinds.FallbackVariable]
	}
	return request
}

// judgeFiles refuses new faults. One that is live already gets a warning, because a refusal would not repair it.
func (d *draft) judgeFiles(ctx context.Context, app spec.App, faults []api.TrialFault) error {
	faults = slices.DeleteFunc(faults, func(f api.TrialFault) bool { return isRedirected(app.Web, f) })
	old, fresh := d.folder.Current[app.Name], slices.Clone(faults)
	if len(faults) > 0 && old.IsFileServer() {
		live, _ := api.Ask(ctx, d.Client, api.OpTryFiles, d.newFilesTrial(old)) // on error, no fault is known to be old
		fresh = slices.DeleteFunc(fresh, func(f api.TrialFault) bool { return slices.Contains(live.Faults, f) })
	}
	if len(fresh) > 0 && d.Options.Root() == "" {
		return fmt.Errorf("%s is not deployed as a static site: %s; to serve the folder as it is: -root %s", app.Name,
			describeFaults(fresh), api.ShellQuote(d.recipe.Root))
	}
	if len(faults) > 0 {
		d.Logf("warning: in the public files of %s, %s", app.Name, describeFaults(faults))
	}
	return nil
}

// isRedirected reports whether the operator sends the requests for a missing file elsewhere.
func isRedirected(web spec.Web, fault api.TrialFault) bool {
	return slices.ContainsFunc(web.Redirects, func(r spec.Redirect) bool {
		_, from, isTree := r.SplitFrom()
		return (fault.Kind == api.FaultNoPage && from == "/" && findBasePath(web) == "") ||
			fault.Path == from || (isTree && strings.HasPrefix(fault.Path, from+"/"))
	})
}

func describeFaults(faults []api.TrialFault) string {
	var texts []string
	for _, fault := range faults[:min(len(faults), maxShownFaults)] {
		texts = append(texts, fault.String())
	}
	if len(faults) > maxShownFaults {
		texts = append(texts, fmt.Sprintf("and %d more", len(faults)-maxShownFaults))
	}
	remedy := "correct the page or its build"
	if faults[0].IsPrivateFile() {
		remedy = "name the script to run, or list private files in " + bundle.IgnoreFile
	} else if faults[0].Kind == api.FaultNoPage {
		remedy = "name the script to run, or the site's folder with -root"
	}
	return strings.Join(texts, ", ") + "; " + remedy
}

// findBasePath returns what setBasePath has set. No flag makes a location, so a detected site has no others of this form.
func findBasePath(web spec.Web) string {
	for prefix, location := range web.Locations {
		if location.StripPath {
			return prefix
		}
	}
	return ""
}

// setBasePath serves a static site's files under base, and leads visitors there.
func (d *draft) setBasePath(app *spec.App, base string) {
	web, previous := &app.Web, findBasePath(app.Web)
	if base != "" && !web.Rules.StripPath {
		*app = appfile.MarkDefault(*app, "locations."+base+".strip_path")
	}
	if base == previous || web.Rules.StripPath {
		return
	}
	web.Redirects = slices.DeleteFunc(slices.Clone(web.Redirects), func(r spec.Redirect) bool {
		return previous != "" && slices.Contains(listBaseRedirects(previous), r)
	})
	web.Locations = maps.Collect(maps.All(web.Locations))
	delete(web.Locations, previous)
	if base == "" {
		return
	}
	d.Logf("%s is served under its base path %s/", app.Name, base)
	web.Locations[base] = spec.Location{Rules: spec.Rules{StripPath: true}}
	for _, wanted := range listBaseRedirects(base) {
		isTaken := slices.ContainsFunc(web.Redirects, func(r spec.Redirect) bool { return r.From == wanted.From })
		if !isTaken && strings.HasPrefix(wanted.From, web.Mount()) {
			web.Redirects = append(web.Redirects, wanted)
		}
	}
	if !web.IsHTTP() {
		web.Protocol, web.Root = spec.ProtocolHTTP, app.Command[len(app.Command)-1]
		*app = appfile.MarkDefault(appfile.MarkDefault(*app, "protocol"), "root")
	}
	if !d.flags.IsSet("redirect") {
		*app = appfile.MarkDefault(*app, "redirects")
	}
}

// listBaseRedirects also adds the final slash, which relative links need. Browsers would keep a 301 after the base has changed.
func listBaseRedirects(base string) []spec.Redirect {
	return []spec.Redirect{{From: "/", To: base + "/", Code: 302}, {From: base, To: base + "/", Code: 302}}
}

// tryServer asks a new worker of a detected site for its front page.
func (d *draft) tryServer(ctx context.Context, apps []spec.App) error {
	app := findApp(apps, project.MainApp(apps))
	if d.recipe.Script == "" ||
		app.UsesGRPC() ||
		(!app.Web.IsHTTP() && !d.recipe.IsFramework) {
		return nil
	}
	workers, err := api.Ask(ctx, d.Client, api.OpWorkers, api.WorkersQuery{App: app.Name})
	workers = slices.DeleteFunc(workers, func(w api.WorkerStatus) bool { return w.Status != api.WorkerReady })
	var worker api.WorkerStatus
	var result api.TrialResult
	if len(workers) > 0 {
		worker = slices.MaxFunc(workers, func(a, b api.WorkerStatus) int { return cmp.Compare(a.Release, b.Release) })
		result, err = api.Ask(ctx, d.Client, api.OpTryWorker, api.WorkerTrial{Node: worker.Node, Worker: worker.Worker,
			Release: worker.Release, Base: d.recipe.Base, Mount: app.Web.Mount()}, app.Name)
	}
	if err != nil {
		d.Logf("warning: the front page of %s was not tried: %v", app.Name, err)
	}
	for i, fault := range result.Faults {
		isFailure := fault.Status >= 500 || (fault.Kind == api.FaultNoResponse && app.Web.IsHTTP())
		if isFailure && app.Health.Path == "" { // with a health check, the operator has said what counts as working
			d.showWorkerOutput(ctx, worker)
			remedy := "correct it, and deploy again"
			if d.folder.Current[app.Name].Name != "" && d.folder.Current[app.Name].Release != worker.Release {
				remedy = "to go back: meshnode rollback " + api.ShellQuote(app.Name)
			}
			return fmt.Errorf("%s is deployed, but %s; %s", app.Name, fault, remedy)
		}
		if i < maxShownFaults {
			d.Logf("warning: %s: %s; see: meshnode logs %s", app.Name, fault, api.ShellQuote(app.Name))
		}
	}
	return nil
}

// showWorkerOutput follows the log for a moment, because many frameworks print an error after they have responded.
func (c Caller) showWorkerOutput(ctx context.Context, worker api.WorkerStatus) {
	const pastLines, maxLines, followTime = 30, 60, 2 * time.Second
	ctx, cancel := context.WithTimeout(ctx, followTime)
	defer cancel()
	var shown []string
	query := api.LogQuery{Apps: []string{worker.App}, Node: worker.Node, Worker: worker.Worker, Lines: pastLines, Follow: true}
	_ = c.Client.ReadLines(ctx, api.OpLogs, query, func(line api.LogLine) error { // it ends with the timeout
		if line.Kind == "" && len(shown) < maxLines {
			shown = append(shown, line.Text)
			fmt.Fprintln(c.Output, "  "+screen.ColouredLine(line.Text))
		}
		return nil
	})
	hint := hints.Find(shown)
	if hint != "" {
		c.Logf("%s: %s", worker.App, hint)
	}
}
