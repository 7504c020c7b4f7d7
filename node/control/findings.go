package control

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/node/host/processes/cgroup"
	"meshnode/node/monitor"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/store/spec"
)

// mergeFindings collects the servers' findings (warnings). Identical findings about an app are merged into one that lists the servers.
func mergeFindings(reports map[string]api.LocalStatus) (out []api.Warning) {
	for _, node := range slices.Sorted(maps.Keys(reports)) {
		out = append(out, reports[node].Warnings...)
	}
	return findings.Merge(out)
}

func rankFindings(found []api.Warning, reports map[string]api.LocalStatus, now time.Time) []api.Warning {
	for i := range found {
		w := &found[i]
		w.Since = cmp.Or(w.Since, now)
	}
	api.SortFindings(found)
	for _, report := range reports {
		for i := range found {
			if first, seen := report.FirstSeen[found[i].Key()]; seen {
				found[i].Since = first
			}
		}
	}
	for i := range found {
		found[i].Since = found[i].Since.UTC().Truncate(time.Second)
	}
	return found
}

// Memory counts as low only if both limits apply, because 5% of a large server's memory may still be plenty.
const (
	lowMemoryShare, lowMemoryBytes = 0.05, 1 << 30
	lowDiskShare                   = 0.05
)

func measureFreeResources(dataFolder string) *api.Free {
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

// MeasureDisk returns the free bytes of the data folder's disk. They are low for previews below a tenth of the disk, at most 10 GiB.
func (c *Control) MeasureDisk() (free uint64, isLow bool) {
	found := measureFreeResources(c.dataDir)
	if found == nil {
		return 0, false
	}
	return found.Disk, found.DiskShare < 2*lowDiskShare && found.Disk < 10<<30
}

func isLowOnMemory(free *api.Free) bool {
	return free != nil && free.MemoryShare < lowMemoryShare && free.Memory < lowMemoryBytes
}

func resourceWarnings(node string, free *api.Free) (out []api.Warning) {
	if free == nil {
		return nil
	}
	if isLowOnMemory(free) {
		out = append(out, findings.MemoryLow.New(findings.Subject(node), free.Memory>>20))
	}
	if free.DiskShare < lowDiskShare && free.Disk >= minFreeDisk {
		out = append(out, findings.DiskLow.New(findings.Subject(node), free.Disk>>20))
	}
	return out
}

func appFindings(all map[string]api.LocalStatus, state *spec.Cluster, apps []api.AppStatus) []api.Warning {
	out := slices.Concat(mergeFindings(all), failedApps(all, state), crashWarnings(all, state), findUnreachableApps(all))
	for _, app := range apps {
		out = append(out, findJobProblems(state.Apps.Get(app.App), all, time.Now())...)
		if app.Requests != nil && !app.Stopped {
			out = append(out, monitor.FindProblems(all, app, time.Now())...)
		}
	}
	return out
}

// rebootGracePeriod is how long a cleanly stopped server may stay down without raising an alarm.
const rebootGracePeriod = 10 * time.Minute

// hasAnnouncedStop reports whether node stopped cleanly. It checks every report, because only a few servers store all events.
func hasAnnouncedStop(node string, reports map[string]api.LocalStatus) bool {
	for _, report := range reports {
		if slices.Contains(report.Stopped, node) {
			return true
		}
	}
	return false
}

// findExpiringOperators warns during the last quarter of a certificate's lifetime, clamped to between one hour and two weeks.
func findExpiringOperators(operators map[string]spec.Operator, now time.Time) (out []api.Warning) {
	const hour, day = 3600, 24 * 3600
	for _, name := range slices.Sorted(maps.Keys(operators)) {
		o := operators[name]
		notice := min(max((o.Expires-o.Created)/4, hour), 14*day)
		if remaining := o.Expires - now.Unix(); remaining <= notice {
			w := findings.OperatorExpiring.New(findings.Subject(name), time.Unix(o.Expires, 0).UTC().Format("2006-01-02 15:04 UTC"))
			if remaining < -notice { // long expired: kept as a note, because removing it would be announced as "resolved"
				w.Severity = api.SeverityNote
			}
			out = append(out, w)
		}
	}
	return out
}
