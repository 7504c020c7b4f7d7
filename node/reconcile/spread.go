package reconcile

import (
	"cmp"
	"maps"
	"slices"
)

// Host is a server that may run workers of an app that has a number of them in the whole cluster.
type Host struct {
	Name     string
	Busy     int  // Busy is how many workers of other such apps it has (count).
	Away     bool // Away keeps the workers that it has, and is given none.
	HasFiles bool // HasFiles gets the first worker, and loses its last one last.
}

func (h Host) rank() int {
	if h.HasFiles {
		return 0
	}
	return 1
}

// Spread gives total workers to hosts, by name: evenly, to the least busy first. What a host has it keeps, unless there are too many; what was on one that is
// not among the hosts goes to others. Where none can take them, fewer than total are given.
func Spread(total int, now map[string]int, hosts []Host) map[string]int {
	out := make(map[string]int)
	hosts = slices.SortedFunc(slices.Values(hosts), func(a, b Host) int {
		return cmp.Or(cmp.Compare(a.rank(), b.rank()), cmp.Compare(a.Busy, b.Busy), cmp.Compare(a.Name, b.Name))
	})
	ranks := make(map[string]int)
	sum := 0
	var here []string
	for _, h := range hosts {
		ranks[h.Name] = h.rank()
		if k := now[h.Name]; k > 0 {
			out[h.Name], sum = k, sum+k
		}
		if !h.Away {
			here = append(here, h.Name)
		}
	}
	fewer := func(a, b string) int { return cmp.Compare(out[a], out[b]) }
	for ; sum > total; sum-- {
		from := slices.MaxFunc(slices.Sorted(maps.Keys(out)), func(a, b string) int { return cmp.Or(fewer(a, b), ranks[a]-ranks[b]) })
		if out[from]--; out[from] == 0 {
			delete(out, from)
		}
	}
	for ; sum < total && len(here) > 0; sum++ {
		out[slices.MinFunc(here, fewer)]++
	}
	return out
}
