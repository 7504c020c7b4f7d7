package reconcile

import (
	"iter"
	"slices"

	"meshnode/store/spec"
)

// ApplyFileAffinity returns the candidate hosts for an app with shared paths (files that outlast releases). withFiles names the servers
// that hold these files and that the app's placement rules allow. A pinned single-worker app must stay with its files, so it is placed only
// on one of these servers, even if it has to wait. App.Placed is the current worker count by server.
func ApplyFileAffinity(hosts []Host, app spec.App, withFiles []string, others iter.Seq2[string, spec.App]) []Host {
	hosts = slices.Clone(hosts)
	for i := range hosts {
		hosts[i].HasFiles = slices.Contains(withFiles, hosts[i].Name)
	}
	isPlaced := slices.ContainsFunc(hosts, func(h Host) bool { return app.Placed[h.Name] > 0 })
	if isPlaced || !app.Placement.IsSingle() || app.Bundle.IsZero() {
		return hosts
	}
	if len(withFiles) > 0 && app.Placement.Pinned {
		hosts = slices.DeleteFunc(hosts, func(h Host) bool { return !h.HasFiles })
	}
	staysTogether := expectsCommonFiles(app.Bundle.Project, others)
	for _, other := range others { // apps that write to the same files must share a server
		if !other.Placement.IsSingle() || other.Bundle.Project != app.Bundle.Project || !mayShareFiles(app, other, staysTogether) {
			continue
		}
		if i := slices.IndexFunc(hosts, func(h Host) bool { return other.Placed[h.Name] > 0 }); i >= 0 {
			return hosts[i : i+1]
		}
	}
	return hosts
}

// expectsCommonFiles reports whether a project's single instances may come to share files that none has written yet: a program and its
// helper, or any beside a site or an app with data. Other groups, such as the consumers of queues, are spread.
func expectsCommonFiles(project string, apps iter.Seq2[string, spec.App]) bool {
	count := 0
	for _, app := range apps {
		if app.Bundle.Project != project || !app.Placement.IsSingle() {
			continue
		}
		if app.Placement.Pinned ||
			app.Web.IsSite() ||
			len(app.Addresses()) > 0 ||
			len(app.Scaling.Clues) > 0 {
			return true
		}
		if !app.LooksLikeStep() {
			count++
		}
	}
	return count <= 2
}

func mayShareFiles(app, other spec.App, staysTogether bool) bool {
	return (staysTogether && (app.FollowsData() || other.FollowsData())) ||
		(app.Placement.Pinned && slices.ContainsFunc(other.Bundle.SharedPaths, app.Bundle.Overlaps))
}
