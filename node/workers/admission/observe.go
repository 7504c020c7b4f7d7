package admission

import (
	"meshnode/node/host/processes/procfs"
	"meshnode/node/portable/api"
	"meshnode/node/portable/evidence"
	"meshnode/node/workers/appdata/datascan"
	"meshnode/node/workers/supervisor/nodeipc"
)

// AddFacts returns the observation with what a Node.js worker has said of itself.
func AddFacts(seen api.Observation, facts nodeipc.Facts) api.Observation {
	seen.HasReport, seen.Packages = true, evidence.SelectPackages(facts.Packages)
	seen.IsCommonJS, seen.TakesWebSockets, seen.HasTimer = facts.IsCommonJS, facts.TakesWebSockets, facts.HasTimer
	seen.HasBroker, seen.OnlyCaches = facts.HasBroker, facts.OnlyCaches
	return seen
}

// FindOpenDatabase prefers a file that no second process could use.
func FindOpenDatabase(pids []int) (name string, isShared bool) {
	for _, pid := range pids {
		for _, file := range procfs.ListWritableFiles(pid) {
			if !evidence.IsDatabase(file.Path, file.IsLocked) {
				continue
			}
			if file.IsExclusive || !datascan.MayBeSQLite(file.Path) {
				return file.Path, false
			}
			name, isShared = file.Path, true
		}
	}
	return name, isShared
}
