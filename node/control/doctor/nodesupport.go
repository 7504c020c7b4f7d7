package doctor

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/node/portable/appfile"
	"meshnode/node/portable/text/versions"
	"meshnode/store/spec"
)

// findUnsupportedNodes names the apps whose Node.js is out of support. It is advice, because a date must not change the exit code.
func (d *Doctor) findUnsupportedNodes(ctx context.Context) (advice []api.Warning) {
	ctx, cancel := context.WithTimeout(ctx, versionTimeout)
	defer cancel()
	installed, appsByVersion := make(map[string]string), make(map[string][]string)
	for name, app := range d.opts.Joiner.Cluster.State().Apps.All() {
		if !app.Stopped && appfile.StartsNode(app.Command) && ctx.Err() == nil {
			version := d.findNodeVersion(ctx, app, installed)
			appsByVersion[version] = append(appsByVersion[version], name)
		}
	}
	for _, version := range slices.Sorted(maps.Keys(appsByVersion)) {
		apps := appsByVersion[version]
		if versions.IsOutOfSupport(version, time.Now()) {
			advice = append(advice, findings.NodeOutOfSupport.New(findings.Subject(version), strings.Join(apps, ", ")))
		}
	}
	return advice
}

// findNodeVersion returns "" if only running a file of the project would tell. installed caches the versions of this server's programs.
func (d *Doctor) findNodeVersion(ctx context.Context, app spec.App, installed map[string]string) string {
	program := "node"
	if strings.HasSuffix(app.Command[0], "/node") {
		program = app.Command[0]
	}
	recorded := d.opts.Files.FetchRoot(ctx, app.Bundle).Built.NodeJS
	if recorded != "" || spec.Within(program, spec.InRelease) || d.opts.AssignedCount(app) == 0 ||
		d.opts.Files.HasFile(ctx, app.Bundle, spec.NodeFolder) {
		return recorded
	}
	if installed[program] == "" {
		result, _ := queryNodeJSVersion(ctx, program, d.opts.Files.Data.Isolation().IsOn()) // checkNodeJS reports errors
		installed[program] = strings.TrimSpace(string(result.Out))
	}
	return installed[program]
}
