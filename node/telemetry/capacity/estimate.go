package capacity

import (
	"cmp"
	"math"
	"slices"

	"meshnode/node/api"
)

const (
	// Steps is how many steps of a server's history count.
	Steps = 3
	// fullLoad is the share of its cores beyond which a server is full.
	fullLoad = 0.85
	// spareMargin is the growth of demand that the remaining servers must hold before one is spare.
	spareMargin = 1.25
	// maxWanted ends the search, whatever a server reports.
	maxWanted = 10_000
)

// Server is one that is up.
type Server struct {
	Name      string
	Temporary bool
	NoWorkers bool
	LowMemory bool
	Usage     *api.LocalUsage // nil if it has not said
}

// host is a server that takes workers, in cores.
type host struct {
	name        string
	temporary   bool
	cores, kept float64 // kept is the use that no other server can take
}

// room is what a host has for apps that spread, if it may use a share of its cores.
func (h host) room(share float64) float64 { return max(share*h.cores-h.kept, share*h.cores/3) }

// Estimate returns the capacity of a cluster whose servers are to use a share of their cores; nil if no server takes workers.
func Estimate(servers []Server, target float64) *api.Capacity {
	servers = slices.SortedFunc(slices.Values(servers), func(a, b Server) int { return cmp.Compare(a.Name, b.Name) })
	var c api.Capacity
	var hosts []host
	var spread, doubtful, largest float64
	steps := countSteps(servers)
	for _, s := range servers {
		if s.Usage == nil || s.Usage.Cores <= 0 {
			c.Uncounted++
			continue
		}
		use := meanOf(s.Usage.Steps, steps)
		spread, doubtful = spread+use.Spread, doubtful+use.Doubtful
		if c.Used += use.Spread + use.Doubtful; s.NoWorkers { // a drained server's last work is about to move
			continue
		}
		c.Used, c.Cores = c.Used+use.Fixed+use.Node, c.Cores+s.Usage.Cores
		hosts = append(hosts, host{s.Name, s.Temporary, s.Usage.Cores, use.Fixed + use.Node + use.Others})
		if s.Usage.Cores > largest {
			c.Largest, largest = s.Name, s.Usage.Cores
		}
	}
	if len(hosts) == 0 {
		return nil
	}
	slices.SortStableFunc(hosts, compareStay)
	if c.Load = round(c.Used / c.Cores); len(hosts) > 1 {
		c.LoadWithoutLargest = new(round(c.Used / (c.Cores - largest)))
	}
	wanted := max(countNeeded(hosts, spread, target), min(countNeeded(hosts, spread+doubtful, target), len(hosts)))
	c.Used, c.Servers, c.Wanted = round(c.Used), len(hosts)+c.Uncounted, wanted+c.Uncounted
	if c.Limit = api.LimitCPU; wanted <= len(hosts) {
		c.Limit, c.LimitedBy = findOtherLimit(servers, steps)
	}
	if c.Limit == api.LimitNone && c.Uncounted == 0 && steps == Steps {
		c.Spare = max(0, len(hosts)-countNeeded(hosts, spareMargin*(spread+doubtful), target))
	}
	return &c
}

// compareStay puts the hosts first that stay longest. Any temporary one may be the next to go, so the small ones are assumed to stay.
func compareStay(a, b host) int {
	switch {
	case a.temporary && b.temporary:
		return cmp.Compare(a.cores, b.cores)
	case a.temporary:
		return 1
	case b.temporary:
		return -1
	}
	return cmp.Compare(b.cores, a.cores)
}

// countNeeded returns how many of the hosts, and of new ones after them, hold a demand.
func countNeeded(hosts []host, demand, target float64) int {
	added := host{cores: hosts[len(hosts)/2].cores}
	if i := slices.IndexFunc(hosts, func(h host) bool { return h.temporary }); i >= 0 {
		added.cores = hosts[i].cores
	}
	var room, fullRoom, largest float64
	for i := range maxWanted {
		h := added
		if i < len(hosts) {
			h = hosts[i]
		}
		full := h.room(max(fullLoad, target))
		room, fullRoom, largest = room+h.room(target), fullRoom+full, max(largest, full)
		if demand <= room && (i == 0 || demand <= fullRoom-largest) {
			return i + 1
		}
	}
	return maxWanted
}

// countSteps returns the length of the longest history. A server that has just joined had no work before: the others had it.
func countSteps(servers []Server) int {
	steps := 1
	for _, s := range servers {
		if s.Usage != nil {
			steps = max(steps, min(len(s.Usage.Steps), Steps))
		}
	}
	return steps
}

func meanOf(steps []api.UsageStep, count int) (mean api.UsageStep) {
	n := float64(count)
	for _, s := range steps[:min(len(steps), count)] {
		mean = api.UsageStep{Spread: mean.Spread + s.Spread/n, Doubtful: mean.Doubtful + s.Doubtful/n, Fixed: mean.Fixed + s.Fixed/n,
			Node: mean.Node + s.Node/n, Others: mean.Others + s.Others/n}
	}
	return mean
}

func round(x float64) float64 { return math.Round(x*1000) / 1000 }
