package faults

import (
	"meshnode/e2e/bench/load"
	"meshnode/e2e/traffic"
)

// served is how many requests of a stream were answered by a node.
func served(s *traffic.Stream, where map[int]string, node string) int {
	k := 0
	for _, rep := range []load.Report{s.Kept, s.Fresh} {
		for pid, n := range rep.By {
			if where[pid] == node {
				k += n
			}
		}
	}
	return k
}
