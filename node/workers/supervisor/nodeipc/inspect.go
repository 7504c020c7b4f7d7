package nodeipc

import (
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const defaultInspectorPort = 9229

var inspectFlagPattern = regexp.MustCompile(`^(--(?:inspect(?:-brk|-wait|-port)?|debug-port))(?:=(.*))?$`)

// OffsetInspectorPort adds slot, the worker's number, to the debugger port in a Node.js command, as the cluster module does. Otherwise all
// workers of an app would compete for one port.
func OffsetInspectorPort(command []string, slot int) []string {
	if slot == 0 || !IsNode(command[0]) {
		return command
	}
	for i := 1; i < len(command) && strings.HasPrefix(command[i], "-"); i++ {
		flag := inspectFlagPattern.FindStringSubmatch(command[i])
		if flag == nil {
			continue
		}
		host, port := parseInspectorAddr(flag[2])
		if port == 0 {
			continue // any free port
		}
		command = slices.Clone(command)
		command[i] = flag[1] + "=" + strings.TrimPrefix(net.JoinHostPort(host, strconv.Itoa(port+slot)), ":")
	}
	return command
}

func parseInspectorAddr(addr string) (host string, port int) {
	if n, err := strconv.Atoi(addr); err == nil {
		return "", n
	}
	if h, p, err := net.SplitHostPort(addr); err == nil {
		if n, err := strconv.Atoi(p); err == nil {
			return h, n
		}
	}
	return strings.Trim(addr, "[]"), defaultInspectorPort
}

// IsNode reports whether a program is Node.js, by its name.
func IsNode(program string) bool {
	base := filepath.Base(program)
	return base == "node" || base == "nodejs" || strings.HasPrefix(base, "node-")
}
