package capacity

import (
	"cmp"
	"math"
	"slices"

	"meshnode/node/portable/api"
)

const (
	// Steps is the number of recent 5-second usage samples that an estimate averages.
	Steps           = 3
	fullUtilization = 0.85
	// spareMargin is the growth in demand that the remaining servers must be able to absorb before a server counts as spare.
	spareMargin      = 1.25
	maxWantedServers = 10_000
)

// Server describes a running server.
type Server struct {
	Name      string
	Temporary bool // may be removed at any time, as by an autoscaler
	NoWorkers bool // accepts no workers
	LowMemory bool
	Usage     *api.LocalUsage // nil if not reported
}

// host is a server that runs workers. All amounts are in CPU cores. Reported usage is split into Spread (movable work), Doubtful
// (unreliably measured work), Fixed (work that cannot move), Node (meshnode itself) and Others (other programs).
type host struct {
	temporary    bool
	cores, fixed float64               // fixed is the usage that cannot move to another server
	rules        map[string]api.Demand // keyed by the placement rules (zone, tags) that the host matches
}

// availableCores returns the cores left for movable work at a utilization. It assumes at least a third, as fixed work must share the CPU.
func (h host) availableCores(util float64) float64 { return max(util*h.cores-h.fixed, util*h.cores/3) }

// Estimate returns the cluster's capacity for a target CPU utilization (0 to 1), or nil if no server runs workers.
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
		usage := meanUsage(s.Usage.Steps, steps)
		all = addDemand(all, api.Demand{Spread: usage.Spread, Doubtful: usage.Doubtful}, 1)
		for rule, d := range usage.Restricted {
			restricted[rule] = addDemand(restricted[rule], d, 1)
		}
		if c.Used += usage.Spread + usage.Doubtful; s.NoWorkers { // a drained server's remaining work is about to move
			continue
		}
		c.Used, c.Cores = c.Used+usage.Fixed+usage.Node, c.Cores+s.Usage.Cores
		hosts = append(hosts, host{s.Temporary, s.Usage.Cores, usage.Fixed + usage.Node + usage.Others, usage.Restricted})
		if s.Usage.Cores > largest {
			c.Largest, largest = s.Name, s.Usage.Cores
		}
	}
	if len(hosts) == 0 {
		return nil
	}
	slices.SortStableFunc(hosts, compareLifetime)
	if c.Load = roundMilli(c.Used / c.Cores); len(hosts) > 1 {
		c.LoadWithoutLargest = new(roundMilli(c.Used / (c.Cores - largest)))
	}
	missing, spare := sizeCluster(hosts, all, restricted, target)
	c.Used, c.Cores, c.Servers = roundMilli(c.Used), roundMilli(c.Cores), len(hosts)+c.Uncounted
	if c.Wanted, c.Limit = c.Servers+missing, api.LimitCPU; missing <= 0 {
		c.Limit, c.LimitedBy = findBottleneck(servers, steps)
	}
	if c.Limit == api.LimitNone && c.Uncounted == 0 && steps == Steps {
		c.Spare = spare
	}
	return &c
}

// sizeCluster applies sizePool to all apps, then to each placement rule and its matching hosts. The greatest need wins.
func sizeCluster(hosts []host, all api.Demand, restricted map[string]api.Demand, target float64) (missing, spare int) {
	missing, spare = sizePool(hosts, all, target)
	isTemporary := func(h host) bool { return h.temporary }
	for rule, demand := range restricted {
		matching := slices.DeleteFunc(slices.Clone(hosts), func(h host) bool { _, fits := h.rules[rule]; return !fits })
		if len(matching) == 0 {
			continue
		}
		poolMissing, poolSpare := sizePool(matching, demand, target)
		switch {
		case slices.ContainsFunc(matching, isTemporary), poolMissing > 0 && !slices.ContainsFunc(hosts, isTemporary):
			missing, spare = max(missing, poolMissing), min(spare, poolSpare)
		case poolMissing > 0: // new servers do not match the rule; removing them would only cause another to be added
			spare = 0
		}
	}
	return missing, spare
}

// sizePool returns how many hosts are missing (negative for a surplus) and spare. Doubtful work keeps existing hosts but never adds one.
func sizePool(hosts []host, d api.Demand, target float64) (missing, spare int) {
	wanted := max(countNeeded(hosts, d.Spread, target), min(countNeeded(hosts, d.Spread+d.Doubtful, target), len(hosts)))
	return wanted - len(hosts), max(0, len(hosts)-countNeeded(hosts, spareMargin*(d.Spread+d.Doubtful), target))
}

func addDemand(sum, d api.Demand, factor float64) api.Demand {
	return api.Demand{Spread: sum.Spread + d.Spread*factor, Doubtful: sum.Doubtful + d.Doubtful*factor}
}

// compareLifetime sorts permanent hosts first. Any temporary host may be removed next, so the smallest are assumed to stay longest.
func compareLifetime(a, b host) int {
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

// countNeeded returns how many hosts, existing and then new, the demand needs. Two or more must also survive losing the largest.
func countNeeded(hosts []host, demand, target float64) int {
	newHost := host{cores: hosts[len(hosts)/2].cores}
	if i := slices.IndexFunc(hosts, func(h host) bool { return h.temporary }); i >= 0 {
		newHost.cores = hosts[i].cores
	}
	var room, fullRoom, largest float64
	for i := range maxWantedServers {
		h := newHost
		if i < len(hosts) {
			h = hosts[i]
		}
		full := h.availableCores(max(fullUtilization, target))
		room, fullRoom, largest = room+h.availableCores(target), fullRoom+full, max(largest, full)
		if demand <= room && (i == 0 || demand <= fullRoom-largest) {
			return i + 1
		}
	}
	return maxWantedServers
}

// countSteps returns the length of the longest history. A new server's missing steps count as idle, since others did that work.
func countSteps(servers []Server) int {
	steps := 1
	for _, s := range servers {
		if s.Usage != nil {
			steps = max(steps, min(len(s.Usage.Steps), Steps))
		}
	}
	return steps
}

func meanUsage(steps []api.UsageStep, count int) (mean api.UsageStep) {
	n, restricted := float64(count), make(map[string]api.Demand)
	for _, s := range steps[:min(len(steps), count)] {
		mean = api.UsageStep{Spread: mean.Spread + s.Spread/n, Doubtful: mean.Doubtful + s.Doubtful/n, Fixed: mean.Fixed + s.Fixed/n,
			Node: mean.Node + s.Node/n, Others: mean.Others + s.Others/n, Restricted: restricted}
		for rule, d := range s.Restricted {
			restricted[rule] = addDemand(restricted[rule], d, 1/n)
		}
	}
	return mean
}

func roundMilli(x float64) float64 { return math.Round(x*1000) / 1000 }
