package faults

import (
	"meshnode/e2e/bench/load"
	"meshnode/e2e/support/traffic"
)

// countServed returns how many of the stream's requests were served by workers on node.
func countServed(s *traffic.Stream, nodeByPID map[int]string, node string) int {
	total := 0
	for _, rep := range []load.Report{s.Kept, s.Fresh} {
		for pid, n := range rep.By {
			if nodeByPID[pid] == node {
				total += n
			}
		}
	}
	return total
}
