package cli

import (
	"context"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"meshnode/cmd/meshnode/project"
	"meshnode/node/api"
	"meshnode/store/spec"
)

// maxAssetReports is for how many apps of a deploy the node reads the index of their files.
const maxAssetReports = 10

// sayKeptAssets says what open pages of the deployed apps can still load after the next deploy.
func sayKeptAssets(ctx context.Context, c *console, client *api.Client, p project.Project, apps []spec.App) {
	apps = slices.DeleteFunc(slices.Clone(apps), func(app spec.App) bool { return app.Bundle.IsZero() || app.LooksLikeStep() || app.Job() })
	// Beside a site, the other apps are its helpers.
	if slices.ContainsFunc(apps, func(app spec.App) bool { return app.Web.HTTP() }) {
		apps = slices.DeleteFunc(apps, func(app spec.App) bool { return !app.Web.HTTP() })
	}
	var said []string
	for _, app := range apps[:min(len(apps), maxAssetReports)] {
		report, err := api.Ask(ctx, client, api.OpAssets, api.None{}, app.Name)
		if err != nil || report.Bundle != app.Bundle.Name { // an older server keeps none, and the deploy has worked all the same
			continue
		}
		for _, line := range describeAssets(app, report, p.Have[app.Name].Bundle.Name != app.Bundle.Name) {
			if rest := strings.Replace(line, app.Name, "", 1); app.Web.HTTP() || !slices.Contains(said, rest) {
				said = append(said, rest)
				c.say("%s", line)
			}
		}
	}
}

// describeAssets turns a report into lines. isNew says that the deploy has brought other files.
func describeAssets(app spec.App, r api.AssetReport, isNew bool) (lines []string) {
	prefixes := strings.Join(r.Prefixes, ", ")
	lose := fmt.Sprintf("warning: %s: open pages lose their files in %s at a deploy", app.Name, prefixes)
	switch {
	case r.Files == 0 || r.KeepSeconds == 0:
	case app.AsksPassword():
		lines = append(lines, lose+", because its workers ask for the password; use basic_auth")
	case app.Web.TLS == spec.TLSPassthrough:
		lines = append(lines, lose+", because tls: passthrough hides the requests")
	case !app.Web.HTTP():
		lines = append(lines, lose+"; to keep them, set hosts or protocol: http")
	default:
		lines = append(lines, fmt.Sprintf("%s: open pages keep their files in %s for %s after a deploy, from up to %d former releases",
			app.Name, prefixes, formatKeepTime(r.KeepSeconds), r.MaxReleases))
	}
	if r.KeepSeconds > 0 && app.Web.HTTP() {
		lines = append(lines, listAssetHints(app, r, isNew)...)
	}
	if r.ActionsKeyChanged && isNew {
		lines = append(lines, "warning: "+app.Name+": Next.js has made a new key for server actions, so they fail in open pages; "+
			"give every build the same NEXT_SERVER_ACTIONS_ENCRYPTION_KEY (make one with: openssl rand -base64 32)")
	}
	return lines
}

// listAssetHints says which files of a site are not kept, and which should not be.
func listAssetHints(app spec.App, r api.AssetReport, isNew bool) (lines []string) {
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
			"add them with their URL prefix, like assets: { %s: %s }", app.Name, dir, api.Word(prefix), dir))
	}
	hadFolder := slices.ContainsFunc(r.GivenUp, func(condition string) bool { return strings.HasPrefix(condition, "assets ") })
	if len(r.GivenUp) > 0 && isNew && (r.Files > 0 || hadFolder) {
		warn("pages that are open now lose their files, because this release no longer has %s", strings.Join(r.GivenUp, ", "))
	}
	if r.Omitted > 0 {
		warn("open pages keep only %d of its files, and lose %d", r.Files, r.Omitted)
	}
	return lines
}

// relativeToApp returns a folder of the project as an app file names it.
func relativeToApp(app spec.App, dir string) string {
	if inside, err := filepath.Rel(app.Dir, path.Join(spec.InRelease, dir)); err == nil {
		dir = inside
	}
	return api.Word(dir)
}

// formatKeepTime writes a time as keep_assets takes it.
func formatKeepTime(seconds float64) string {
	const day = 24 * time.Hour
	d := spec.Seconds(seconds)
	if d > day && d%day == 0 {
		return fmt.Sprintf("%dd", d/day)
	}
	return strings.Replace(strings.Replace(d.String(), "m0s", "m", 1), "h0m", "h", 1)
}
