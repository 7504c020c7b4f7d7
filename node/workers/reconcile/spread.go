package reconcile

import (
	"cmp"
	"maps"
	"slices"
)

// Host is a candidate server for an app whose worker count is set for the whole cluster.
type Host struct {
	Name         string
	OtherWorkers int  // workers of other such apps on this server
	Unavailable  bool // keeps its workers but gets no new ones
	HasFiles     bool // holds the app's files, so it wins ties for getting or keeping a worker
}

func (h Host) fileRank() int {
	if h.HasFiles {
		return 0
	}
	return 1
}

// Spread distributes total workers evenly over hosts, least busy first, and returns the counts by host name. Hosts keep their current
// workers unless total is exceeded; workers on unlisted servers move. If no host is available, fewer than total may be placed.
func Spread(total int, current map[string]int, hosts []Host) map[string]int {
	out := make(map[string]int)
	hosts = slices.SortedFunc(slices.Values(hosts), func(a, b Host) int {
		return cmp.Or(cmp.Compare(a.fileRank(), b.fileRank()), cmp.Compare(a.OtherWorkers, b.OtherWorkers), cmp.Compare(a.Name, b.Name))
	})
	ranks := make(map[string]int)
	sum := 0
	var available []string
	for _, h := range hosts {
		ranks[h.Name] = h.fileRank()
		if k := current[h.Name]; k > 0 {
			out[h.Name], sum = k, sum+k
		}
		if !h.Unavailable {
			available = append(available, h.Name)
		}
	}
	byCount := func(a, b string) int { return cmp.Compare(out[a], out[b]) }
	for ; sum > total; sum-- {
		from := slices.MaxFunc(slices.Sorted(maps.Keys(out)), func(a, b string) int { return cmp.Or(byCount(a, b), ranks[a]-ranks[b]) })
		if out[from]--; out[from] == 0 {
			delete(out, from)
		}
	}
	for ; sum < total && len(available) > 0; sum++ {
		out[slices.MinFunc(available, byCount)]++
	}
	return out
}
