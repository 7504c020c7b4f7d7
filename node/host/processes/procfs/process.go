package procfs

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
)

// readProcess calls one of the library's readers. It returns the zero value if the process has exited or may not be read.
func readProcess[T any](pid int, read func(procfs.Proc) (T, error)) (value T) {
	p, err := procfs.NewProc(pid)
	if err == nil {
		value, _ = read(p)
	}
	return value
}

// Stat returns a process's state, parent, group and times. Its PID is 0 if the process has exited.
func Stat(pid int) procfs.ProcStat { return readProcess(pid, procfs.Proc.Stat) }

// ReadCommandLine returns nothing for a process that has exited.
func ReadCommandLine(pid int) []string { return readProcess(pid, procfs.Proc.CmdLine) }

// ReadVariable returns a variable of a process, and whether it is set.
func ReadVariable(pid int, name string) (string, bool) {
	_, after, found := strings.Cut(string(appendEnviron([]byte{0}, pid)), "\x00"+name+"=")
	value, _, _ := strings.Cut(after, "\x00")
	return value, found
}

func processIDs() (pids []int) {
	all, _ := procfs.AllProcs() // without /proc, no process can be seen
	for _, p := range all {
		pids = append(pids, p.PID)
	}
	return pids
}

// ListChildren returns the children of all threads of a process.
func ListChildren(pid int) (children []int) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/[0-9]*/children", pid))
	for _, list := range lists {
		text, _ := os.ReadFile(list) // the thread may have exited
		for field := range strings.FieldsSeq(string(text)) {
			child, _ := strconv.Atoi(field)
			children = append(children, child)
		}
	}
	return children
}

// ListTree returns a process, followed by all its descendants.
func ListTree(pid int) []int {
	tree := []int{pid}
	for _, child := range ListChildren(pid) {
		tree = append(tree, ListTree(child)...)
	}
	return tree
}

// ListGroups returns the PIDs in each leader's process group, the leader first. A process that leads no group maps to just itself.
func ListGroups(leaders []int) map[int][]int {
	out := make(map[int][]int, len(leaders))
	for _, pid := range leaders {
		out[pid] = []int{pid}
	}
	for _, pid := range processIDs() {
		stat := Stat(pid)
		if stat.PID != 0 && out[stat.PGRP] != nil && out[pid] == nil {
			out[stat.PGRP] = append(out[stat.PGRP], pid)
		}
	}
	return out
}

// Ending reports whether a process has ended, or has begun to.
func Ending(pid int) bool {
	const exiting = 0x4 // PF_EXITING, which is set before the process's connections are closed
	stat := Stat(pid)
	return stat.PID == 0 ||
		stat.State == "Z" ||
		stat.State == "X" ||
		stat.Flags&exiting != 0
}

// hasExited also checks the thread count, because a process shows as a zombie as soon as its main thread exits.
func hasExited(pid int) bool {
	stat := Stat(pid)
	return stat.PID == 0 ||
		stat.State == "X" ||
		(stat.State == "Z" && stat.NumThreads == 1)
}

// Stopped reports whether a process is stopped, by a signal or a debugger.
func Stopped(pid int) bool { return strings.EqualFold(Stat(pid).State, "T") }
