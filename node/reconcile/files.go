package reconcile

import (
	"iter"
	"slices"

	"meshnode/store/spec"
)

// NearFiles returns the hosts from which Spread is to choose for an app with shared paths. homes are the servers that hold its written
// files, and that its rules allow. A pinned app that needs a server gets only one of those, even if it has to wait for it.
func NearFiles(hosts []Host, app spec.App, homes []string, others iter.Seq2[string, spec.App]) []Host {
	hosts = slices.Clone(hosts)
	for i := range hosts {
		hosts[i].HasFiles = slices.Contains(homes, hosts[i].Name)
	}
	isPlaced := slices.ContainsFunc(hosts, func(h Host) bool { return app.Placed[h.Name] > 0 })
	if isPlaced || !app.Placement.Pinned || !app.Placement.Single() {
		return hosts
	}
	if len(homes) > 0 {
		hosts = slices.DeleteFunc(hosts, func(h Host) bool { return !h.HasFiles })
	}
	for _, other := range others { // they will write into the same files
		if !other.Placement.Single() || other.Bundle.Project != app.Bundle.Project ||
			!slices.ContainsFunc(other.Bundle.SharedPaths, app.Bundle.Overlaps) {
			continue
		}
		if i := slices.IndexFunc(hosts, func(h Host) bool { return other.Placed[h.Name] > 0 }); i >= 0 {
			return hosts[i : i+1]
		}
	}
	return hosts
}
