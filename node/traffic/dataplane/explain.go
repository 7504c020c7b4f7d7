package dataplane

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"time"

	"meshnode/balancer"
	"meshnode/node/portable/api"
)

// Explain says how connections of an app are placed that come in here.
func (p *Plane) Explain(q api.ExplainQuery) api.Explanation {
	client, _ := netip.ParseAddr(q.Client) // none is no address
	e := p.Balancer.Picker(q.App).Explain(balancer.PickInfo{Now: time.Now(), Rand: rand.Uint64(), Client: client}, q.Count)
	out := api.Explanation{App: q.App, Node: p.cluster.Node, Policy: e.Settings.Policy, Next: p.decision(e.Next), Direct: e.Direct,
		Hung: p.hung(q.App), Suspects: p.listSuspects(q.App, time.Now())}
	for _, d := range e.Last {
		out.Last = append(out.Last, p.decision(d))
	}
	return out
}

func (p *Plane) decision(d balancer.Decision) api.Decision {
	out := api.Decision{Time: d.At.UTC(), Policy: d.Policy, Kind: api.PlacedNowhere, Target: d.Target.ID, Why: d.Why.String(), Median: d.Median.Seconds(), Hop: d.Hop.Seconds(),
		Margin: d.Margin.Seconds(), ZoneMargin: d.ZoneMargin.Seconds(), Waiting: d.Waiting, Peers: d.Peers, Considered: []api.Candidate{}}
	if d.Client.IsValid() {
		out.Client = d.Client.String()
	}
	switch d.Target.Kind {
	case balancer.KindWorker:
		out.Kind = api.PlacedHere
	case balancer.KindPeer:
		out.Kind = api.PlacedThere
	}
	for _, c := range d.Considered {
		x := api.Candidate{Node: c.Node, Here: c.Node == "", Compared: c.Drawn || c.Node == "", State: c.State.String(), OtherZ: c.Far, Workers: c.Load.Workers,
			Open: c.Load.Open, Long: c.Load.Long + c.Load.Streams, Free: c.Free, Service: c.Load.Service.Seconds(),
			Expected: c.Cost.Seconds(), Score: c.Score, Age: c.Age.Seconds(), Ejected: c.Ejected.Seconds()}
		x.Distance = c.Distance.Seconds()
		if x.Here {
			x.Node = p.cluster.Node
		}
		out.Considered = append(out.Considered, x)
	}
	out.Reason = reasonOf(d)
	return out
}

// reasonOf says in a sentence why a decision went as it did.
func reasonOf(d balancer.Decision) string {
	gain := fmt.Sprintf("the network hop (%s) plus the margin (%s)", short(d.Hop), short(d.Margin))
	switch d.Why {
	case balancer.WhyIdle:
		return "a worker here is idle, and this node is no slower than most"
	case balancer.WhyOnlyHere:
		return "no other node could take it"
	case balancer.WhyNear:
		return "the other servers are distant, and the workers here have time"
	case balancer.WhyOnlyThere:
		return "no worker here could take it"
	case balancer.WhyCheaperHere:
		return "no other server is faster by more than " + gain
	case balancer.WhyCheaperThere:
		return "that server is faster by more than " + gain
	case balancer.WhySoft:
		return "the others have reached the soft limit, and this node has not"
	case balancer.WhyForwarded:
		return "it came from another node, and is never passed on twice"
	case balancer.WhyTurn:
		return "it is its turn"
	case balancer.WhyFewest:
		return "it has the fewest connections per worker, counting those that arrived here"
	case balancer.WhyChance:
		return "by chance"
	case balancer.WhyAddress:
		return "the client's address hashes to it"
	case balancer.WhyCookie:
		return "the client has a cookie or a session of a worker there"
	case balancer.WhyCanary:
		return "connections are split between a canary and the previous release, and this one belongs to the other release"
	case balancer.WhyFull:
		return "every worker is busy or has max_connections; it waits here until one has room"
	case balancer.WhyFaster:
		return "only a slow or distant server has room, and waiting for another takes less time; it waits here"
	case balancer.WhyLine:
		return fmt.Sprintf("%d wait already; it waits behind them", d.Waiting)
	case balancer.WhySuspect:
		return "the other choice fails more requests than the rest"
	case balancer.WhyConfined:
		return "requests like it harm others, and are confined to a part of the workers"
	case balancer.WhyHungHere:
		return "the workers here accept nothing at this moment"
	case balancer.WhyHungThere:
		return "the workers there accept nothing at this moment"
	case balancer.WhyBlocked:
		return "the workers here take nothing at this moment; it waits for them"
	}
	return "no worker is ready, here or on any reachable server"
}

func short(d time.Duration) string { return d.Round(10 * time.Microsecond).String() }
