package control

import (
	"fmt"
	"maps"
	"time"

	"meshnode/node/host/processes/procfs"
	"meshnode/node/workers/appdata"
	"meshnode/node/workers/supervisor"
	"meshnode/store/spec"
)

// fruitlessSearch is the last search for a worker's writes, which has found none.
type fruitlessSearch struct {
	count     uint64 // of the kernel, before the search
	notBefore time.Time
}

// searchPause is the pause after a search, as a multiple of its duration.
const searchPause = 20

// hasWritten reports whether a worker's processes have changed a file on a disk. Where the kernel's count includes reads, it takes a file
// to prove that. Only syncDataMap may call it.
func (c *appController) hasWritten(app spec.App, worker supervisor.Status, pids []int) bool {
	count := procfs.CountDiskWrites(pids)
	if count == 0 || !procfs.CountsReadsAsWrites() {
		return count > 0
	}

	last, begun := c.searches[worker.PID], time.Now()
	if count == last.count || begun.Before(last.notBefore) {
		return false
	}
	if c.findWrite(app, worker) != "" {
		return true
	}

	if c.searches == nil {
		c.searches = make(map[int]fruitlessSearch)
	}
	maps.DeleteFunc(c.searches, func(pid int, _ fruitlessSearch) bool { return procfs.Stat(pid).PID == 0 })
	c.searches[worker.PID] = fruitlessSearch{count: count, notBefore: time.Now().Add(searchPause * time.Since(begun))}
	return false
}

// findWrite searches the app's own folders first, because those lie in the data folder.
func (c *appController) findWrite(app spec.App, worker supervisor.Status) string {
	writer := appdata.Writer{Since: worker.StartedAt}
	writer.User, writer.Groups = procfs.ReadIDs(worker.PID)
	if len(writer.Groups) == 0 { // it has exited
		return ""
	}

	home, _ := procfs.ReadVariable(worker.PID, "HOME")
	temp, _ := procfs.ReadVariable(worker.PID, "TMPDIR")
	roots := []string{c.workers.Data.SharedDir(app), home, temp, procfs.Link(fmt.Sprintf("/proc/%d/cwd", worker.PID)), "/"}
	return writer.FindWrite(roots, procfs.ListDisklessMounts(), appdata.MaxSearchedEntries)
}
