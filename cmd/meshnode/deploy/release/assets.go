package release

import (
	"context"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"meshnode/cmd/meshnode/deploy/project"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

// maxAssetReports limits the reports per deploy, because each one makes the node read an app's file index.
const maxAssetReports = 10

// reportKeptAssets prints which assets (scripts, styles, fonts) will outlast the next deploy, for pages still open in a browser.
func reportKeptAssets(ctx context.Context, c Caller, p project.Project, apps []spec.App) {
	apps = slices.DeleteFunc(slices.Clone(apps), func(app spec.App) bool { return app.Bundle.IsZero() || app.LooksLikeStep() || app.Job() })
	// If some apps serve HTTP, report only on them. Apps without uploaded files (Bundle), run-once steps and jobs are already excluded.
	if slices.ContainsFunc(apps, func(app spec.App) bool { return app.Web.IsHTTP() }) {
		apps = slices.DeleteFunc(apps, func(app spec.App) bool { return !app.Web.IsHTTP() })
	}
	var printed []string
	for _, app := range apps[:min(len(apps), maxAssetReports)] {
		report, err := api.Ask(ctx, c.Client, api.OpAssets, api.None{}, app.Name)
		if err != nil || report.Bundle != app.Bundle.Name { // the deploy still succeeded
			continue
		}
		for _, line := range describeAssets(app, report, p.Current[app.Name].Bundle.Name != app.Bundle.Name) {
			if withoutName := strings.Replace(line, app.Name, "", 1); app.Web.IsHTTP() || !slices.Contains(printed, withoutName) {
				printed = append(printed, withoutName)
				c.Logf("%s", line)
			}
		}
	}
	if len(apps) > maxAssetReports {
		c.Logf("the files for open pages are reported for only %d of %d apps; for another, such as %s: meshnode deploy -only %[3]s",
			maxAssetReports, len(apps), api.ShellQuote(apps[maxAssetReports].Name))
	}
}

func describeAssets(app spec.App, r api.AssetReport, filesChanged bool) (lines []string) {
	prefixes := strings.Join(r.Prefixes, ", ")
	lossWarning := fmt.Sprintf("warning: %s: open pages lose their files in %s at a deploy", app.Name, prefixes)
	switch {
	case r.Files == 0 || r.KeepSeconds == 0:
	case app.NeedsPassword():
		lines = append(lines, lossWarning+", because its workers ask for the password; use basic_auth")
	case app.Web.TLS == spec.TLSPassthrough:
		lines = append(lines, lossWarning+", because tls: passthrough hides the requests")
	case !app.Web.IsHTTP():
		lines = append(lines, lossWarning+"; to keep them, set hosts or protocol: http")
	default:
		lines = append(lines, fmt.Sprintf("%s: open pages keep their files in %s for %s after a deploy, from up to %d previous releases",
			app.Name, prefixes, formatKeepTime(r.KeepSeconds), r.MaxReleases))
	}
	if r.KeepSeconds > 0 && app.Web.IsHTTP() {
		lines = append(lines, listAssetHints(app, r, filesChanged)...)
	}
	if r.ActionsKeyChanged && filesChanged {
		lines = append(lines, "warning: "+app.Name+": Next.js has made a new key for server actions, so they fail in open pages; "+
			"deploy with -build-on server or -build-on here, which keep the key, or give every build the same "+api.ActionsKeyVariable)
	}
	return lines
}

func listAssetHints(app spec.App, r api.AssetReport, filesChanged bool) (lines []string) {
	warn := func(format string, args ...any) {
		lines = append(lines, "warning: "+app.Name+": "+fmt.Sprintf(format, args...))
	}
	for _, prefix := range r.EmptyPrefixes {
		warn("the folder for %s in assets has no deployed script, style or font; check its path, and that it is not shared", prefix)
	}
	for _, prefix := range r.ProgramPrefixes {
		warn("the folder for %s in assets holds its own program, which everybody can then read; name a folder of browser files", prefix)
	}
	for _, prefix := range slices.Sorted(maps.Keys(r.Unlisted)) {
		dir := relativeToApp(app, r.Unlisted[prefix])
		lines = append(lines, fmt.Sprintf("%s: the hashed files in %s are not kept for open pages; if this app serves them to everybody, "+
			"add them with their URL prefix, like assets: { %s: %s }", app.Name, dir, api.ShellQuote(prefix), dir))
	}
	// Dropped lists the access rules and asset folders that were removed since the previous release.
	droppedFolder := slices.ContainsFunc(r.Dropped, func(condition string) bool { return strings.HasPrefix(condition, "assets ") })
	if len(r.Dropped) > 0 &&
		filesChanged &&
		(r.Files > 0 || droppedFolder) {
		warn("pages that are open now lose their files, because this release no longer has %s", strings.Join(r.Dropped, ", "))
	}
	if r.Omitted > 0 {
		warn("open pages keep only %d of its files, and lose %d", r.Files, r.Omitted)
	}
	return lines
}

func relativeToApp(app spec.App, dir string) string {
	if rel, err := filepath.Rel(app.Dir, path.Join(spec.InRelease, dir)); err == nil {
		dir = rel
	}
	return api.ShellQuote(dir)
}

func formatKeepTime(seconds float64) string {
	const day = 24 * time.Hour
	d := spec.Seconds(seconds)
	if d > day && d%day == 0 {
		return fmt.Sprintf("%dd", d/day)
	}
	return strings.Replace(strings.Replace(d.String(), "m0s", "m", 1), "h0m", "h", 1)
}
