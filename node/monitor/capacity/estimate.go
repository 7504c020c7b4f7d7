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
	temporary   bool
	cores, kept float64               // kept is the use that no other server can take
	rules       map[string]api.Demand // its keys are the rules of restricted apps that it fits
}

// room is what a host has for apps that spread, if it may use a share of its cores.
func (h host) room(share float64) float64 { return max(share*h.cores-h.kept, share*h.cores/3) }

// Estimate returns the capacity of a cluster whose servers are to use a share of their cores; nil if no server takes workers.
func Estimate(servers []Server, target float64) *api.Capacity {
	servers = slices.SortedFunc(slices.Values(servers), func(a, b Server) int { return cmp.Compare(a.Name, b.Name) })
	var c api.Capacity
	var hosts []host
	var all api.Demand
	var largest float64
	restricted := make(map[string]api.Demand)
	steps := countSteps(servers)
	for _, s := range servers {
		if s.Usage == nil || s.Usage.Cores <= 0 {
			c.Uncounted++
			continue
		}
		use := meanOf(s.Usage.Steps, steps)
		all = add(all, api.Demand{Spread: use.Spread, Doubtful: use.Doubtful}, 1)
		for rule, d := range use.Restricted {
			restricted[rule] = add(restricted[rule], d, 1)
		}
		if c.Used += use.Spread + use.Doubtful; s.NoWorkers { // a drained server's last work is about to move
			continue
		}
		c.Used, c.Cores = c.Used+use.Fixed+use.Node, c.Cores+s.Usage.Cores
		hosts = append(hosts, host{s.Temporary, s.Usage.Cores, use.Fixed + use.Node + use.Others, use.Restricted})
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
	missing, spare := balanceAll(hosts, all, restricted, target)
	c.Used, c.Cores, c.Servers = round(c.Used), round(c.Cores), len(hosts)+c.Uncounted
	if c.Wanted, c.Limit = c.Servers+missing, api.LimitCPU; missing <= 0 {
		c.Limit, c.LimitedBy = findOtherLimit(servers, steps)
	}
	if c.Limit == api.LimitNone && c.Uncounted == 0 && steps == Steps {
		c.Spare = spare
	}
	return &c
}

// balanceAll is balance for all apps together, and for each rule among the hosts that fit it. The neediest decides.
func balanceAll(hosts []host, all api.Demand, restricted map[string]api.Demand, target float64) (missing, spare int) {
	missing, spare = balance(hosts, all, target)
	isTemporary := func(h host) bool { return h.temporary }
	for rule, demand := range restricted {
		fitting := slices.DeleteFunc(slices.Clone(hosts), func(h host) bool { _, fits := h.rules[rule]; return !fits })
		if len(fitting) == 0 {
			continue
		}
		lacks, has := balance(fitting, demand, target)
		switch {
		case slices.ContainsFunc(fitting, isTemporary), lacks > 0 && !slices.ContainsFunc(hosts, isTemporary):
			missing, spare = max(missing, lacks), min(spare, has)
		case lacks > 0: // new servers do not fit. If they went, one would be tried again.
			spare = 0
		}
	}
	return missing, spare
}

// balance returns how many hosts are missing for a demand, which is negative if there are too many, and how many are spare.
func balance(hosts []host, d api.Demand, target float64) (missing, spare int) {
	wanted := max(countNeeded(hosts, d.Spread, target), min(countNeeded(hosts, d.Spread+d.Doubtful, target), len(hosts)))
	return wanted - len(hosts), max(0, len(hosts)-countNeeded(hosts, spareMargin*(d.Spread+d.Doubtful), target))
}

func add(sum, d api.Demand, times float64) api.Demand {
	return api.Demand{Spread: sum.Spread + d.Spread*times, Doubtful: sum.Doubtful + d.Doubtful*times}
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
	n, restricted := float64(count), make(map[string]api.Demand)
	for _, s := range steps[:min(len(steps), count)] {
		mean = api.UsageStep{Spread: mean.Spread + s.Spread/n, Doubtful: mean.Doubtful + s.Doubtful/n, Fixed: mean.Fixed + s.Fixed/n,
			Node: mean.Node + s.Node/n, Others: mean.Others + s.Others/n, Restricted: restricted}
		for rule, d := range s.Restricted {
			restricted[rule] = add(restricted[rule], d, 1/n)
		}
	}
	return mean
}

func round(x float64) float64 { return math.Round(x*1000) / 1000 }
