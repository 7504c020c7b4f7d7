package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"meshnode/cmd/meshnode/display/layout"
	"meshnode/node/portable/api"
)

// formatMixedReleases lists which servers run which release, for apps that run more than one. Lines wrap at width columns.
func formatMixedReleases(workers []api.WorkerStatus, width int) string {
	var apps []string
	servers := make(map[string]map[uint64][]string) // by app and release
	for _, w := range workers {
		if !w.Runs() {
			continue
		}
		if servers[w.App] == nil {
			servers[w.App] = make(map[uint64][]string)
			apps = append(apps, w.App)
		}
		if nodes := servers[w.App][w.Release]; !slices.Contains(nodes, w.Node) {
			servers[w.App][w.Release] = append(nodes, w.Node)
		}
	}
	var b strings.Builder
	for _, app := range apps {
		if len(servers[app]) < 2 {
			continue
		}
		fmt.Fprintf(&b, "%s runs in several releases:\n", app)
		for _, release := range slices.Sorted(maps.Keys(servers[app])) {
			line := fmt.Sprintf("%d on %s", release, strings.Join(servers[app][release], ", "))
			b.WriteString("  " + strings.Join(layout.Wrap(line, width-4), "\n    ") + "\n")
		}
	}
	return b.String()
}
