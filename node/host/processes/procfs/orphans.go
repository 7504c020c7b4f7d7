package procfs

import (
	"bytes"
	"os"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// RunVariable marks every process that descends from a worker: "<node ID>/<worker ID>". By it the processes that a worker left
// behind are found, whatever they did to their process group.
const RunVariable = "MESHNODE_RUN"

// Bounds of the search for left processes: one that forks faster than it is found is left after killRounds.
const (
	killRounds = 20
	killPause  = 2 * time.Millisecond // between two rounds: a killed process shows its environment until the kernel is done with it
)

// KillOrphans ends every process that a node with this ID started and left behind, and returns how many there were. Workers die with
// their keeper by the parent-death signal; what they started themselves does not. Those of the runs in spare live on. Call it before the
// first worker starts, under the lock on the data folder.
func KillOrphans(nodeID string, spare []string) int {
	return killMarked([]byte(RunVariable+"="+nodeID+"/"), spare)
}

// KillRun ends what is left of one worker.
func KillRun(run string) int { return killMarked(markOfRun(run), nil) }

// ListRun returns the living processes of one worker.
func ListRun(run string) []int { return Marked(markOfRun(run), nil) }

func markOfRun(run string) []byte { return []byte(RunVariable + "=" + run + "\x00") }

// killMarked sends SIGKILL to every process, save this one and those of the runs in spare, whose environment has an entry that begins with
// mark, until none is left. It returns how many there were.
func killMarked(mark []byte, spare []string) int {
	found := make(map[int]bool)
	for range killRounds {
		pids := Marked(mark, spare)
		if len(pids) == 0 {
			break
		}
		for _, pid := range pids {
			if unix.Kill(pid, unix.SIGKILL) == nil {
				found[pid] = true
			}
		}
		time.Sleep(killPause)
	}
	return len(found)
}

// Marked lists the living processes whose environment has an entry that begins with mark.
func Marked(mark []byte, spare []string) []int {
	inner := append([]byte{0}, mark...)
	var out []int
	var env []byte
	for _, pid := range processIDs() {
		if pid == os.Getpid() {
			continue
		}
		if env = append(appendEnviron(append(env[:0], 0), pid), 0); bytes.Contains(env, inner) && !slices.ContainsFunc(spare, func(run string) bool {
			return bytes.Contains(env, []byte("\x00"+RunVariable+"="+run+"\x00"))
		}) {
			out = append(out, pid)
		}
	}
	return out
}

// appendEnviron appends the environment of a process. It appends nothing if the process has ended or belongs to another user.
func appendEnviron(b []byte, pid int) []byte {
	return AppendFile(b, "/proc/"+strconv.Itoa(pid)+"/environ")
}

// RunOf is the mark of a process, empty if it has none.
func RunOf(pid int) string {
	run, _ := ReadVariable(pid, RunVariable)
	return run
}
