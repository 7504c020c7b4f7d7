package cli

import (
	"cmp"
	"context"
	"flag"
	"maps"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/deploy/release"
	"meshnode/cmd/meshnode/deploy/rollout"
	"meshnode/node/host/dns"
	"meshnode/node/portable/api"
	"meshnode/node/portable/appfile"
	"meshnode/store/spec"
)

// previewDeploy is what "deploy -preview" prints as JSON.
type previewDeploy struct {
	api.Preview
	Apps []rollout.Outcome `json:"apps"`
}

func (f *deployFlags) declarePreview(fs *flag.FlagSet) {
	fs.Func("preview", "`name` deploy a copy with empty databases and a password, like pr-12, that expires after a week",
		func(name string) error {
			f.preview = name
			return appfile.ValidateStage(name)
		})
}

// choosePreview makes the request one for the stage of -preview, if that is given.
func (f *deployFlags) choosePreview() error {
	if f.preview == "" {
		return nil
	}
	if f.request.Stage != "" {
		return usagef("a preview is a stage already; give -preview or -stage")
	}
	if f.request.CanaryServers+f.request.CanaryPercent > 0 {
		return usagef("a preview has one worker for each app, so it has no canary")
	}
	f.request.Stage = f.preview
	f.request.IsPreview = true
	return nil
}

// rollOutPreview is applyPlan with the preview's URL and password.
func (f *deployFlags) rollOutPreview(ctx context.Context, c *console, client *api.Client, r *release.Release, messages wording) error {
	runner := f.newRunner(ctx, c, client, messages)
	runner.IsPreview = true
	runner.Apply(ctx, r.Plan)
	outcomes, err := runner.Outcomes()
	if err != nil {
		return err
	}
	preview := fetchPreview(ctx, client, *r.Preview)
	failure := exitForOutcomes(ctx, runner)
	if failure != nil {
		release.DiscardUnusedPreview(ctx, client, r.Preview)
	}
	switch {
	case f.json:
		return cmp.Or(c.printJSON(previewDeploy{Preview: preview, Apps: outcomes}), failure)
	case failure != nil:
		return failure
	case preview.URL == "":
		return c.print("%s: has no site, and expires at %s", preview.Project, utcTime(preview.Expires))
	case preview.Password == "":
		return c.print("%s: %s is public, and expires at %s", preview.Project, preview.URL, utcTime(preview.Expires))
	}
	return c.print("%s: %s has the user %s with the password %s, and expires at %s", preview.Project, preview.URL, spec.PreviewUser,
		preview.Password, utcTime(preview.Expires))
}

// fetchPreview returns a preview with the URLs that its deploy has given it.
func fetchPreview(ctx context.Context, client *api.Client, opened api.Preview) api.Preview {
	all, _ := api.Ask(ctx, client, api.OpPreviews, api.None{}) // the deploy's outcome stands
	for _, preview := range all {
		if preview.ID == opened.ID {
			return preview
		}
	}
	return opened
}

// advisePreviewDNS names the record that serves this preview and all later ones.
func advisePreviewDNS(ctx context.Context, c *console, r *release.Release) {
	var hosts []string
	for _, change := range r.Plan.Changes {
		hosts = append(hosts, change.Want.Web.Hosts...)
	}
	hosts = slices.DeleteFunc(hosts, func(host string) bool { return !dns.IsDomain(host) })
	records := dns.FindAll(ctx, hosts)
	for _, host := range slices.Sorted(maps.Keys(records)) {
		parent, isBelow := strings.CutPrefix(host, r.Preview.Name+".")
		if isBelow && len(records[host]) == 0 {
			c.say("%s has no address yet; add at your DNS provider, once for all previews:\n  *.%s  CNAME  %[2]s", host, parent)
		}
	}
}
