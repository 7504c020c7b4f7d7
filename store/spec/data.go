package spec

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// DataMap is an immutable record of the shared paths (kept across releases) that hold files, by Bundle.Project and then by server.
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
	return !a.Stopped && len(a.Bundle.SharedPaths) > 0 && (!a.LooksLikeStep() || a.Placement.Pinned)
}

// DescribeLeftFiles returns a warning that the app is moving off the given servers and leaving its files behind.
func (a App) DescribeLeftFiles(servers []string) string {
	return fmt.Sprintf("%s leaves %s, and the files that it keeps there do not move with it (%s)", a.Name, strings.Join(servers, ", "),
		strings.Join(a.Bundle.SharedPaths, ", "))
}
