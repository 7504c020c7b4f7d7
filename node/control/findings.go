package control

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/api"
	"meshnode/node/api/findings"
	"meshnode/node/host/cgroup"
	"meshnode/node/monitor"
	"meshnode/store/spec"
)

// mergeFindings returns what the servers warn of. What several of them say of an app is said once, with all their names.
func mergeFindings(all map[string]api.LocalStatus) (out []api.Warning) {
	for _, node := range slices.Sorted(maps.Keys(all)) {
		for _, w := range all[node].Warnings {
			out = append(out, api.CompleteOldFinding(w, node))
		}
	}
	return findings.Merge(out)
}

// rankFindings gives findings the time of their beginning, and sorts them by severity.
func rankFindings(found []api.Warning, all map[string]api.LocalStatus, now time.Time) []api.Warning {
	for i := range found {
		w := &found[i]
		w.Since = cmp.Or(w.Since, now)
	}
	api.SortFindings(found)
	for _, l := range all {
		for i := range found {
			if first, seen := l.FirstSeen[found[i].Key()]; seen {
				found[i].Since = first
			}
		}
	}
	for i := range found {
		found[i].Since = found[i].Since.UTC().Truncate(time.Second)
	}
	return found
}

// A server is low on memory below both a share and a size, because a large one may be meant to use nearly all.
const (
	lowMemoryShare, lowMemory = 0.05, 1 << 30
	lowDiskShare              = 0.05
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
		out = append(out, findings.MemoryLow.New(findings.Subject(node), free.Memory>>20))
	}
	if free.DiskShare < lowDiskShare && free.Disk >= leastFree {
		out = append(out, findings.DiskLow.New(findings.Subject(node), free.Disk>>20))
	}
	return out
}

// appFindings returns what the servers warn of, and what their reports together say of some apps.
func appFindings(all map[string]api.LocalStatus, state *spec.Cluster, apps []api.AppStatus) []api.Warning {
	out := slices.Concat(mergeFindings(all), failedApps(all, state), crashWarnings(all, state), standbyWarnings(all, state.Apps))
	monitor.ExplainHungWorkers(out, all)
	for _, app := range apps {
		out = append(out, findJobProblems(state.Apps.Named(app.App), all, time.Now())...)
		if app.Requests != nil && !app.Stopped {
			out = append(out, monitor.FindProblems(all, app, time.Now())...)
		}
	}
	return out
}

// rebootTime is how long a server that was stopped in order may stay away without an alarm.
const rebootTime = 10 * time.Minute

// hasAnnouncedStop asks all reports, because only a few servers keep all events.
func hasAnnouncedStop(node string, all map[string]api.LocalStatus) bool {
	for _, l := range all {
		if slices.Contains(l.Stopped, node) {
			return true
		}
	}
	return false
}

// findExpiringOperators warns in the last quarter of a certificate's life: at least an hour, and at most two weeks, before its end.
func findExpiringOperators(operators map[string]spec.Operator, now time.Time) (out []api.Warning) {
	const hour, day = 3600, 24 * 3600
	for _, name := range slices.Sorted(maps.Keys(operators)) {
		o := operators[name]
		notice := min(max((o.Expires-o.Created)/4, hour), 14*day)
		if left := o.Expires - now.Unix(); left <= notice {
			w := findings.OperatorExpiring.New(findings.Subject(name), time.Unix(o.Expires, 0).UTC().Format("2006-01-02 15:04 UTC"))
			if left < -notice { // it stays, because its end would read as "resolved"
				w.Severity = api.SeverityNote
			}
			out = append(out, w)
		}
	}
	return out
}
