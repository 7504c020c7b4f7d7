package procfs

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// ErrNoSocket means that no process of a worker has a socket that listens at its private port.
var ErrNoSocket = errors.New("no process of the worker listens at its port")

// Sockets returns duplicates of the sockets on which a process, or another one of its group, listens at a port. They are the caller's; the
// process has them as before. It takes the right to trace the process: root has it, and a node that runs its workers as its own user, unless the kernel is
// told otherwise (kernel.yama.ptrace_scope). Errors: syscall.EPERM and the like, wrapped.
func Sockets(leader int, port uint16) ([]int, error) {
	wanted := listListenersOn(fmt.Sprintf("/proc/%d/net", leader), port)
	fds, err := borrow(leader, wanted)
	for _, pid := range ListGroups([]int{leader})[leader][1:] {
		if err != nil || len(wanted) == 0 {
			break
		}
		var more []int
		more, err = borrow(pid, wanted)
		fds = append(fds, more...)
	}
	if len(fds) > 0 {
		return fds, nil
	}
	if err == nil {
		err = ErrNoSocket
	}
	return nil, err
}

// borrow duplicates those of a process's descriptors that are wanted, and takes them off the list. A process that is gone has none.
func borrow(pid int, wanted map[uint32]netip.AddrPort) ([]int, error) {
	dir := filepath.Join("/proc", strconv.Itoa(pid), "fd")
	open, err := os.ReadDir(dir)
	if skip, err := passOver(err); skip || err != nil || len(wanted) == 0 {
		return nil, err
	}
	process := -1
	defer func() {
		if process >= 0 {
			unix.Close(process)
		}
	}()
	var out []int
	for _, d := range open {
		inode := parseSocketLink(Link(filepath.Join(dir, d.Name())))
		n, err := strconv.Atoi(d.Name())
		if err != nil || !wanted[inode].IsValid() {
			continue
		}
		if process < 0 {
			if process, err = unix.PidfdOpen(pid, 0); err != nil {
				return out, fmt.Errorf("open worker %d: %w", pid, err)
			}
		}
		fd, err := unix.PidfdGetfd(process, n, 0)
		if err != nil {
			return out, fmt.Errorf("take a socket of worker %d: %w", pid, err)
		}
		delete(wanted, inode)
		out = append(out, fd)
	}
	return out, nil
}

// parseSocketLink returns the inode in the target of a descriptor, or 0 if that is no socket.
func parseSocketLink(target string) uint32 {
	number, isSocket := strings.CutPrefix(target, "socket:[")
	if !isSocket {
		return 0
	}
	inode, _ := strconv.ParseUint(strings.TrimSuffix(number, "]"), 10, 32)
	return uint32(inode)
}

func readSocketInodes(pid int) (inodes []uint32, _ error) {
	var targets []string
	p, err := procfs.NewProc(pid)
	if err == nil {
		targets, err = p.FileDescriptorTargets()
	}
	for _, target := range targets {
		inodes = append(inodes, parseSocketLink(target))
	}
	_, err = passOver(err)
	return slices.DeleteFunc(inodes, func(inode uint32) bool { return inode == 0 }), err
}

// ListSocketInodes returns the inode numbers of the open sockets of processes.
func ListSocketInodes(pids ...int) (all []uint32) {
	for _, pid := range pids {
		inodes, _ := readSocketInodes(pid) // empty if the process has exited
		all = append(all, inodes...)
	}
	return all
}
