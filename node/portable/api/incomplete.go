package api

import (
	"fmt"
	"strings"
)

// ListUnheard returns the servers that belong to the cluster and have not answered, so that their workers and figures are missing.
func (s Status) ListUnheard() (nodes []string) {
	for _, m := range s.Members {
		isGone := m.Status == "left" || (m.Status == "failed" && m.Temporary)
		if !isGone && m.Uptime == 0 {
			nodes = append(nodes, m.Node)
		}
	}
	return nodes
}

// DescribeUnheard says that something is missing because of these servers. It returns "" for none.
func DescribeUnheard(nodes []string, missing string) string {
	if len(nodes) == 0 {
		return ""
	}
	return fmt.Sprintf("no answer from %s, so %s may be missing", JoinFirst(nodes, 5, "meshnode status"), missing)
}

// JoinFirst lists count items. If there are more, it says so, and names the command that lists all.
func JoinFirst(items []string, count int, command string) string {
	if len(items) <= count {
		return strings.Join(items, ", ")
	}
	return fmt.Sprintf("%s and %d more (see: %s)", strings.Join(items[:count], ", "), len(items)-count, command)
}
