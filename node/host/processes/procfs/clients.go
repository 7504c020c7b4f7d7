package procfs

import (
	"bufio"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
)

// HasClient reports whether one of the processes, which share a network namespace, has accepted a TCP connection on a port.
func HasClient(pids []int, port uint16) bool {
	if len(pids) == 0 || FindListenerAmong(pids, port) == 0 { // the whole table is long on a busy server
		return false
	}
	held, folder := ListSocketInodes(pids...), fmt.Sprintf("/proc/%d/net", pids[0])
	return hasConnection(folder+"/tcp", port, held) || hasConnection(folder+"/tcp6", port, held)
}

func hasConnection(table string, port uint16, held []uint32) bool {
	const address, state, inode, established = 1, 3, 9, "01"
	file, err := os.Open(table)
	if err != nil {
		return false // without IPv6 there is no second table
	}
	defer file.Close()
	for lines := bufio.NewScanner(file); lines.Scan(); {
		fields := strings.Fields(lines.Text())
		if len(fields) <= inode || fields[state] != established {
			continue
		}
		local, _ := Address(fields[address])
		number, _ := strconv.ParseUint(fields[inode], 10, 32)
		if local.Port() == port && slices.Contains(held, uint32(number)) {
			return true
		}
	}
	return false
}
