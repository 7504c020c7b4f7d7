package spec

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// DataMap says where the files are that apps have written: by Bundle.Project and server, the shared paths that hold some. It is immutable.
type DataMap map[string]map[string][]string

// ServersOf returns the servers that hold written files in the shared paths of a bundle, sorted.
func (m DataMap) ServersOf(b Bundle) (servers []string) {
	for node, paths := range m[b.Project] {
		if slices.ContainsFunc(paths, b.Overlaps) {
			servers = append(servers, node)
		}
	}
	slices.Sort(servers)
	return servers
}

// With returns the map with the paths that one server holds of one project. No paths remove the entry.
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

// Overlaps reports whether a path is one of the shared paths, lies in one, or holds one.
func (b Bundle) Overlaps(path string) bool {
	return slices.ContainsFunc(b.SharedPaths, func(own string) bool { return Within(own, path) || Within(path, own) })
}

// HasOwnFiles reports whether it matters where an app runs. A step that only inherits the paths of an app on every server has no files.
func (a App) HasOwnFiles() bool {
	return !a.Stopped && len(a.Bundle.SharedPaths) > 0 && (!a.LooksLikeStep() || a.Placement.Pinned)
}

// DescribeLeftFiles says that an app runs without its files on some servers.
func (a App) DescribeLeftFiles(servers []string) string {
	return fmt.Sprintf("%s leaves %s, and the files that it keeps there do not move with it (%s)", a.Name, strings.Join(servers, ", "),
		strings.Join(a.Bundle.SharedPaths, ", "))
}
