package spec

import (
	"fmt"
	"iter"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
)

// DataMap is an immutable record of the paths that hold an app's data, by Bundle.Project and then by server.
type DataMap map[string]map[string][]string

// ServersOf returns the servers that hold files in the shared paths of a release's bundle, sorted.
func (m DataMap) ServersOf(b Bundle) (servers []string) {
	for node, paths := range m[b.Project] {
		if slices.ContainsFunc(paths, b.Overlaps) {
			servers = append(servers, node)
		}
	}
	slices.Sort(servers)
	return servers
}

// With returns a copy of the map with one server's paths for a project replaced. An empty list removes the entry.
func (m DataMap) With(project, node string, paths []string) DataMap {
	out, servers := DataMap{}, map[string][]string{}
	maps.Copy(out, m)
	maps.Copy(servers, m[project])
	if servers[node] = paths; len(paths) == 0 {
		delete(servers, node)
	}
	if out[project] = servers; len(servers) == 0 {
		delete(out, project)
	}
	if len(out) == 0 {
		return nil
	}
	return out
}

// Overlaps reports whether path equals, is inside, or contains one of the shared paths.
func (b Bundle) Overlaps(path string) bool {
	return slices.ContainsFunc(b.SharedPaths, func(own string) bool { return Within(own, path) || Within(path, own) })
}

// HasOwnFiles reports whether the app keeps files on its server. A run-once step, such as a migration, counts only if it is pinned (tied to
// one server); otherwise its shared paths belong to another app, which runs on every server.
func (a App) HasOwnFiles() bool {
	return !a.Stopped &&
		len(a.Bundle.SharedPaths) > 0 &&
		(!a.LooksLikeStep() || a.Placement.Pinned)
}

// DescribeLeftFiles returns a warning that the app is moving off the given servers and leaving its files behind.
func (a App) DescribeLeftFiles(servers []string) string {
	return fmt.Sprintf("%s leaves %s, and the files that it keeps there do not move with it (%s)", a.Name, strings.Join(servers, ", "),
		DescribePaths(a.Bundle.SharedPaths))
}

// In a DataMap, these folders stand for where a server has found data that no app declares. Such data belongs to the whole project.
const (
	FoundInRelease = "@release"
	FoundInHome    = "@home"
)

// Side is one of the two that may change a file of a release.
type Side string

// Values of Side.
const (
	SideApp     Side = "app"
	SideRelease Side = "release"
)

// FindPreferred returns whose version of a file is used, or "". The answer for the innermost path counts.
func (a App) FindPreferred(name string) Side {
	for ; name != "." && name != "/"; name = path.Dir(name) {
		if side, isKnown := a.Prefers[name]; isKnown {
			return side
		}
	}
	return ""
}

// MayUseFoundData is false beside a pinned app, which is more likely to have written the project's undeclared data.
func (a App) MayUseFoundData(all iter.Seq2[string, App]) bool {
	for name, other := range all {
		isOwner := other.Placement.Pinned && !other.LooksLikeStep()
		if name != a.Name && other.Bundle.Project == a.Bundle.Project && isOwner {
			return false
		}
	}
	return !a.Process.ManagesCluster
}

// IsFound reports whether a path of a DataMap was found by a server, as opposed to declared as a shared path.
func IsFound(path string) bool { return Within(path, FoundInRelease) || Within(path, FoundInHome) }

// ListFound returns the undeclared data of a project on all servers, sorted.
func (m DataMap) ListFound(project string) (found []string) {
	for _, paths := range m[project] {
		found = append(found, paths...)
	}
	slices.Sort(found)
	return slices.DeleteFunc(slices.Compact(found), func(path string) bool { return !IsFound(path) })
}

// DescribePaths names the first few paths of a DataMap as the app sees them, like "db.json, ~/.shop". An app's visitors may have chosen
// the names, so unusual ones are quoted.
func DescribePaths(paths []string) string {
	const maxNamed = 5
	var names []string
	for _, path := range paths {
		name := strings.TrimPrefix(path, FoundInRelease+"/")
		if Within(path, FoundInHome) {
			name = "~" + strings.TrimPrefix(path, FoundInHome)
		}
		if strconv.Quote(name) != `"`+name+`"` {
			name = strconv.Quote(name)
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if len(names) > maxNamed {
		return strings.Join(names[:maxNamed], ", ") + " and " + strconv.Itoa(len(names)-maxNamed) + " more"
	}
	return strings.Join(names, ", ")
}

// WithFoundData returns the app as if it declared its project's undeclared data. That is for planning; the result must not be stored.
func (a App) WithFoundData(m DataMap) App {
	if !a.Process.ManagesCluster {
		a.Bundle.SharedPaths = slices.Concat(a.Bundle.SharedPaths, m.ListFound(a.Bundle.Project))
	}
	return a
}

// FollowsData reports whether the app has one worker, and its operator has left it to meshnode whether that is pinned.
func (a App) FollowsData() bool {
	return a.Placement.IsSingle() && slices.Contains(a.Defaults, PinnedOverride) && !slices.Contains(a.Overrides, PinnedOverride)
}

// OwnsFoundData reports whether its project's undeclared data must be where the app is. That is not so for a job or a queue's worker
// beside an app that runs on several servers, since this is more likely to have written it.
func (a App) OwnsFoundData(all iter.Seq2[string, App]) bool {
	for name, other := range all {
		isSpread := !other.Placement.IsSingle() &&
			len(other.Placement.Nodes) != 1 &&
			!other.Stopped &&
			!other.IsFileServer()
		if name != a.Name &&
			other.Bundle.Project == a.Bundle.Project &&
			isSpread &&
			!a.Web.IsSite() {
			return false
		}
	}
	return !a.Bundle.IsZero() && !a.IsFileServer()
}
