package procfs

import (
	"bufio"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
)

// Listening lists the TCP addresses on which the given processes listen by themselves, sorted. Of a worker in mode cluster that is what
// did not go through its channel: a program that is no Node.js, a descriptor of its own, a private port. A socket that was passed to several of
// them counts once. Processes that are gone, and those of other users, are passed over. It reads /proc and takes some 10 us a process
// and socket.
func Listening(pids []int) ([]netip.AddrPort, error) {
	held := make(map[uint32]bool)
	namespaces := make(map[string]int) // the first process of each network namespace, since children end sooner
	for _, pid := range pids {
		inodes, err := readSocketInodes(pid)
		if err != nil {
			return nil, err
		}
		for _, inode := range inodes {
			held[inode] = true
		}
		if len(inodes) > 0 {
			namespace := Link(fmt.Sprintf("/proc/%d/ns/net", pid))
			namespaces[namespace] = cmp.Or(namespaces[namespace], pid)
		}
	}
	var out []netip.AddrPort
	for _, pid := range namespaces {
		all, err := readListeners(fmt.Sprintf("/proc/%d/net", pid))
		if err != nil {
			return nil, err
		}
		for inode, addr := range all {
			if held[inode] {
				out = append(out, addr)
			}
		}
	}
	slices.SortFunc(out, netip.AddrPort.Compare)
	return slices.Compact(out), nil
}

// passOver reports whether an error only says that a process is gone or another user's; any other error comes back.
func passOver(err error) (bool, error) {
	if err == nil {
		return false, nil
	}
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return true, nil
	}
	return false, fmt.Errorf("look for the worker's ports: %w", err)
}

// Link is where a symbolic link leads, empty where it cannot be read.
func Link(path string) string {
	to, err := os.Readlink(path)
	if err != nil {
		return ""
	}
	return to
}

// readListeners returns the addresses of a network namespace's TCP listeners, by inode. Unlike the library, it does not read the
// connections, of which there may be a million.
func readListeners(folder string) (map[uint32]netip.AddrPort, error) {
	found := make(map[uint32]netip.AddrPort)
	err := errors.Join(readListenerTable(folder+"/tcp", found), readListenerTable(folder+"/tcp6", found))
	return found, err
}

func readListenerTable(path string, found map[uint32]netip.AddrPort) error {
	const address, state, inode, listening = 1, 3, 9, "0A"
	file, err := os.Open(path)
	if err != nil {
		_, err = passOver(err) // without IPv6 there is no second table
		return err
	}
	defer file.Close()
	lines := bufio.NewScanner(file)
	for lines.Scan(); lines.Scan(); { // the first line is the header
		fields := strings.Fields(lines.Text())
		if len(fields) <= inode || fields[state] != listening {
			break // the kernel lists listeners first
		}
		number, _ := strconv.ParseUint(fields[inode], 10, 32)
		found[uint32(number)], _ = Address(fields[address])
	}
	return nil
}

// listListenersOn returns the inodes of the TCP listeners on a port.
func listListenersOn(folder string, port uint16) map[uint32]netip.AddrPort {
	all, _ := readListeners(folder) // the callers treat a listener that cannot be seen as absent
	maps.DeleteFunc(all, func(_ uint32, addr netip.AddrPort) bool { return addr.Port() != port })
	return all
}

// FindListener returns a process that listens on a TCP port, or 0. It prefers this one, whose workers hold duplicates of its sockets.
func FindListener(port uint16) int {
	listeners := listListenersOn("/proc/net", port)
	if len(listeners) == 0 {
		return 0
	}
	return findHolder(append([]int{os.Getpid()}, processIDs()...), listeners)
}

// FindListenerAmong returns the first of these processes that listens on a TCP port, or 0.
func FindListenerAmong(pids []int, port uint16) int {
	return findHolder(pids, listListenersOn("/proc/net", port))
}

func findHolder(pids []int, listeners map[uint32]netip.AddrPort) int {
	for _, pid := range pids {
		if slices.ContainsFunc(ListSocketInodes(pid), func(inode uint32) bool { return listeners[inode].IsValid() }) {
			return pid
		}
	}
	return 0
}

// TakesDatagrams reports whether a socket for datagrams is bound to the port, on whichever address.
func TakesDatagrams(port uint16) bool {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return false
	}
	v4, _ := proc.NetUDP()
	v6, _ := proc.NetUDP6() // missing without IPv6
	for _, socket := range append(v4, v6...) {
		if socket.LocalPort == uint64(port) {
			return true
		}
	}
	return false
}

// Address reads an address as the kernel prints it: 32-bit words in the machine's order, here little-endian, then the port.
func Address(text string) (netip.AddrPort, bool) {
	host, port, _ := strings.Cut(text, ":")
	b, err := hex.DecodeString(host)
	n, perr := strconv.ParseUint(port, 16, 16)
	if err != nil || perr != nil || len(b)%4 != 0 {
		return netip.AddrPort{}, false
	}
	for i := 0; i < len(b); i += 4 {
		slices.Reverse(b[i : i+4])
	}
	a, ok := netip.AddrFromSlice(b)
	return netip.AddrPortFrom(a, uint16(n)), ok
}
