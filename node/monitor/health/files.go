package health

import (
	"slices"

	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/store/spec"
)

// checkFiles names each lost record once: for the first app that waits for it, or else for the project's first.
func checkFiles(c Cluster, app spec.App) (out []api.Warning) {
	for _, lost := range c.Config.Data.ListMissing(app.Bundle.Project, c.Members) {
		apps := c.Config.AppsOf(app.ProjectName())
		apps = append(slices.DeleteFunc(slices.Clone(apps), func(a spec.App) bool { return a.Restart.Off || !lost.Concerns(a) }), apps...)
		waiting := slices.IndexFunc(apps, func(a spec.App) bool { return lost.Concerns(a) && a.HasOneServer() && !c.isRunning(a) })
		kind := findings.FilesMissing
		if waiting >= 0 {
			kind = findings.AppAwaitsFiles
		}
		if len(apps) > 0 && apps[max(waiting, 0)].Name == app.Name {
			out = append(out, kind.New(findings.About{App: app.Name, Subject: lost.Node}, lost))
		}
	}
	return out
}

func (c Cluster) isRunning(app spec.App) bool {
	for _, report := range c.Reports {
		if report.Progress[app.Name].Ready+report.Progress[app.Name].Ended > 0 {
			return true
		}
	}
	return false
}
