package control

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/node/portable/evidence"
	"meshnode/store/spec"
)

// FindSplitData has all servers scan the deployed apps now, and returns the findings that status will show after their next scans.
func (c *Control) FindSplitData(ctx context.Context) []api.Warning {
	return findSplitData(c.view.cluster.State(), c.view.gather(ctx, api.Scope{Data: true}))
}

// findSplitData reports the apps whose workers do not all see all of their data.
func findSplitData(state *spec.Cluster, reports map[string]api.LocalStatus) (out []api.Warning) {
	data := spec.DataMap{}
	for node, report := range reports {
		for project, paths := range report.OwnData {
			if data[project] == nil {
				data[project] = make(map[string][]string)
			}
			data[project][node] = paths
		}
	}
	users := make(map[string][]dataUser)
	for _, app := range state.Apps.All() {
		if data[app.Bundle.Project] != nil &&
			!app.Stopped &&
			app.Step.IsZero() &&
			!app.IsFileServer() {
			users[app.Bundle.Project] = append(users[app.Bundle.Project], dataUser{app.WithFoundData(data), listServers(app, reports)})
		}
	}
	for project := range users {
		out = append(out, checkProjectData(users[project], data)...)
	}
	return findings.Merge(out)
}

// dataUser is an app, with the undeclared data among its shared paths.
type dataUser struct {
	spec.App
	servers []string // where it runs
}

func listServers(app spec.App, reports map[string]api.LocalStatus) []string {
	nodes := slices.Sorted(maps.Keys(reports))
	return slices.DeleteFunc(nodes, func(node string) bool { return reports[node].Progress[app.Name].Want == 0 })
}

// checkProjectData names each path once, for a site if there is one. Nobody records which app has written a file, so a path is in order
// if an app that may own it runs only on its server. A service, such as a database with replicas, copies its data itself.
func checkProjectData(users []dataUser, data spec.DataMap) (out []api.Warning) {
	project := users[0].Bundle.Project
	paths, holders := make([][]string, len(users)), make([][]string, len(users))
	for node, written := range data[project] {
		for _, path := range written {
			blamed, isInOrder := -1, false
			for i, u := range users {
				if !u.Bundle.Overlaps(path) || len(u.servers) == 0 {
					continue
				}
				isInOrder = isInOrder || (slices.Equal(u.servers, []string{node}) && mayOwn(u, users, path)) ||
					(!u.Service.IsZero() && !spec.IsFound(path))
				if u.Service.IsZero() &&
					(blamed < 0 || (u.Web.IsSite() && !users[blamed].Web.IsSite())) {
					blamed = i
				}
			}
			if blamed >= 0 && !isInOrder {
				paths[blamed], holders[blamed] = append(paths[blamed], path), append(holders[blamed], node)
			}
		}
	}
	for i, u := range users {
		slices.Sort(paths[i])
		slices.Sort(holders[i])
		about := findings.App(u.Name, slices.Compact(holders[i])...)
		switch {
		case len(paths[i]) == 0:
		case len(about.Nodes) == 1 && len(u.servers) > 1 && evidence.HasFormerFiles(u.App): // new writes would soon reach a second server
		case len(u.servers) == 1:
			out = append(out, findings.StrandedData.New(about, u.servers[0], spec.DescribePaths(paths[i])))
		default:
			out = append(out, findings.SplitData.New(about, fmt.Sprint(len(u.servers), " servers"), spec.DescribePaths(paths[i])))
		}
	}
	return out
}

// mayOwn reports whether a path can be taken for that of an app on one server. A job or a queue worker is no reason to believe that of
// what a site may have written.
func mayOwn(u dataUser, users []dataUser, path string) bool {
	isRival := func(other dataUser) bool {
		return other.Name != u.Name &&
			other.Bundle.Overlaps(path) &&
			other.Service.IsZero() &&
			!other.Job() &&
			(len(other.servers) > 1 ||
				(u.Job() && len(other.servers) > 0 && !slices.Equal(other.servers, u.servers)))
	}
	return u.Web.IsSite() || !slices.ContainsFunc(users, isRival)
}

func (c *localController) listOwnData(scope api.Scope) map[string][]string {
	if scope.Brief && !scope.Data {
		return nil
	}
	return c.workers.Data.OwnData()
}
