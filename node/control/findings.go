package control

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/api"
	"meshnode/node/control/monitor"
	"meshnode/node/host/cgroup"
	"meshnode/store/spec"
)

// mergeFindings returns what the servers warn of. What several of them say of an app is said once, with all their names.
func mergeFindings(all map[string]api.LocalStatus) (out []api.Warning) {
	const here = " on \x00"
	type sameness struct{ code, app, what, remedy string }
	places, nodes := make(map[sameness]int), make(map[int][]string)
	for _, node := range slices.Sorted(maps.Keys(all)) {
		for _, w := range all[node].Warnings {
			if w.App == "" {
				w.Subject = cmp.Or(w.Subject, node)
			}
			before, after, named := strings.Cut(w.What, " on "+node)
			if w.App == "" || !named || after != "" && !strings.ContainsAny(after[:1], " :,") {
				out = append(out, w)
				continue
			}
			if w.What = before + here + after; w.Code == api.FindingOverloaded {
				w.What = strings.Replace(w.What, fmt.Sprintf(" away %d ", w.Requests), " away \x01 ", 1)
			}
			same := sameness{w.Code, w.App, w.What, w.Remedy}
			i, known := places[same]
			if known {
				out[i].Requests += w.Requests
			} else {
				i, places[same], out = len(out), len(out), append(out, w)
			}
			if !slices.Contains(nodes[i], node) {
				nodes[i] = append(nodes[i], node)
			}
		}
	}
	for i, names := range nodes {
		out[i].What = strings.NewReplacer(here, " on "+strings.Join(names, ", "), "\x01", fmt.Sprint(out[i].Requests)).Replace(out[i].What)
	}
	return once(out)
}

// rankFindings gives findings the time of their beginning, and sorts them by severity.
func rankFindings(findings []api.Warning, all map[string]api.LocalStatus, now time.Time) []api.Warning {
	for i := range findings {
		w := &findings[i]
		w.Since = cmp.Or(w.Since, now)
	}
	api.SortFindings(findings)
	for _, l := range all {
		for i := range findings {
			if first, seen := l.FirstSeen[findings[i].Key()]; seen {
				findings[i].Since = first
			}
		}
	}
	for i := range findings {
		findings[i].Since = findings[i].Since.UTC().Truncate(time.Second)
	}
	return findings
}

// A server is low on memory or disk below both a share and a size, so that neither a small nor a huge one warns all the time.
const (
	lowMemoryShare, lowMemory = 0.05, 1 << 30
	lowDiskShare, lowDisk     = 0.05, 2 << 30
)

func measureFree(dataFolder string) *api.Free {
	var memory unix.Sysinfo_t
	var disk unix.Statfs_t
	if unix.Sysinfo(&memory) != nil || unix.Statfs(dataFolder, &disk) != nil || disk.Blocks == 0 {
		return nil
	}
	free, total := cgroup.FreeMemory("/"), cgroup.MemoryLimit("/")
	total = min(total, memory.Totalram*uint64(memory.Unit))
	return &api.Free{Memory: min(free, total), MemoryShare: min(float64(free)/float64(total), 1),
		Disk: disk.Bavail * uint64(disk.Bsize), DiskShare: float64(disk.Bavail) / float64(disk.Blocks)}
}

func isLowOnMemory(free *api.Free) bool {
	return free != nil && free.MemoryShare < lowMemoryShare && free.Memory < lowMemory
}

func resourceWarnings(node string, free *api.Free) (out []api.Warning) {
	if free == nil {
		return nil
	}
	if isLowOnMemory(free) {
		out = append(out, api.Warning{Code: "memory_low", What: fmt.Sprintf("%s has only %d MiB of memory left", node, free.Memory>>20),
			Remedy: "see which workers have grown: meshnode list; max_memory_restart replaces them before the kernel kills one"})
	}
	if free.DiskShare < lowDiskShare && free.Disk < lowDisk && free.Disk >= leastFree {
		out = append(out, api.Warning{Code: "disk_low", What: fmt.Sprintf("the disk of %s has only %d MiB left", node, free.Disk>>20),
			Remedy: "make room there; logs, releases and left/ in the data folder grow"})
	}
	return out
}

// appFindings returns what the servers warn of, and what their reports together say of some apps.
func appFindings(all map[string]api.LocalStatus, state *spec.Cluster, apps []api.AppStatus) []api.Warning {
	out := slices.Concat(mergeFindings(all), failedApps(all, state), crashWarnings(all, state), standbyWarnings(all, state.Apps))
	monitor.ExplainHungWorkers(out, all)
	for _, app := range apps {
		if app.Requests != nil && !app.Stopped {
			out = append(out, monitor.FindProblems(all, app, time.Now())...)
		}
	}
	return out
}
