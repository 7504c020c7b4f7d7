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
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	prefixes := strings.Join(r.Prefixes, ", ")
	switch {
	case r.Files == 0 || r.KeepSeconds == 0:
	case app.AsksPassword():
		add("warning: %s: open pages lose their files in %s at a deploy, because its workers ask for the password; use basic_auth", app.Name, prefixes)
	case app.Web.TLS == spec.TLSPassthrough:
		add("warning: %s: open pages lose their files in %s at a deploy, because tls: passthrough hides the requests", app.Name, prefixes)
	case !app.Web.HTTP():
		add("warning: %s: open pages lose their files in %s at a deploy; to keep them, set hosts or protocol: http", app.Name, prefixes)
	default:
		add("%s: open pages keep their files in %s for %s after a deploy, from up to %d former releases", app.Name, prefixes,
			formatKeepTime(r.KeepSeconds), r.MaxReleases)
	}
	if r.KeepSeconds > 0 && app.Web.HTTP() {
		for _, prefix := range r.EmptyPrefixes {
			add("warning: %s: the folder for %s in assets has no deployed script, style or font; check its path", app.Name, prefix)
		}
		for _, prefix := range r.ProgramPrefixes {
			add("warning: %s: the folder for %s in assets holds its own program, which everybody can then read; name a folder of browser files", app.Name, prefix)
		}
		for _, prefix := range slices.Sorted(maps.Keys(r.Unlisted)) {
			add("%s: open pages lose their hashed files at a deploy; if this app serves them to everybody, name them with their URL prefix, like "+
				"assets: { %s: %s }", app.Name, api.Word(prefix), relativeToApp(app, r.Unlisted[prefix]))
		}
		if len(r.GivenUp) > 0 && isNew && r.Files > 0 {
			add("warning: %s: pages that are open now lose their files, because this release no longer has %s", app.Name, strings.Join(r.GivenUp, ", "))
		}
		if r.Omitted > 0 {
			add("warning: %s: open pages keep only %d of its files, and lose %d", app.Name, r.Files, r.Omitted)
		}
	}
	if r.ActionsKeyChanged && isNew {
		add("warning: %s: Next.js has made a new key for server actions, so they fail in open pages; give every build the same "+
			"NEXT_SERVER_ACTIONS_ENCRYPTION_KEY (make one with: openssl rand -base64 32)", app.Name)
	}
	return lines
}

// relativeToApp returns a folder of the project as an app file names it, quoted if YAML or a terminal could misread it.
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
