package dataplane

import (
	"net/netip"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"meshnode/balancer"
	"meshnode/balancer/tcp"
	"meshnode/node/cluster"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func TestBalanceOf(t *testing.T) {
	with := func(b spec.Balance) spec.App { return spec.App{Care: spec.Care{Balance: b}} }
	rolling := func(r spec.Rollout) spec.App { return spec.App{Standing: spec.Standing{Rollout: r}} }
	type settings = balancer.Settings
	for name, tc := range map[string]struct {
		app    spec.App
		change func(*settings)
	}{
		"defaults": {spec.App{}, func(*settings) {}},
		"everything": {with(spec.Balance{Policy: spec.PolicyRandom, Concurrency: 1, MaxConnections: 2, SoftLimit: 3, Queue: 4,
			QueueTimeout: 5, SlowStart: 6, Draws: 7, Margin: 8, ZoneMargin: 9}), func(s *settings) {
			*s = settings{Policy: balancer.PolicyRandom, Concurrency: 1, MaxConnections: 2, SoftLimit: 3, Queue: 4,
				QueueTimeout: 5 * time.Second, BurstTimeout: 5 * time.Second,
				SlowStart: 6 * time.Second, Draws: 7, Margin: 8, ZoneMargin: 9}
		}},
		"negative is off": {with(spec.Balance{Queue: -1, QueueTimeout: -1, Draws: -1, Margin: -1, ZoneMargin: -1}),
			func(s *settings) { *s = settings{Policy: s.Policy} }},
		"streams stay":   {with(spec.Balance{MoveStreams: spec.MoveStreamsOff}), func(*settings) {}},
		"no retry":       {with(spec.Balance{NoRetry: true}), func(s *settings) { s.NoRetry = true }},
		"no confine":     {with(spec.Balance{NoConfine: true}), func(s *settings) { s.NoConfine = true }},
		"concurrency":    {with(spec.Balance{Concurrency: 5}), func(s *settings) { s.Concurrency, s.SoftLimit = 5, 5 }},
		"sticky address": {siteApp("", spec.Web{Sticky: spec.StickyAddress}), func(s *settings) { s.Policy = balancer.PolicyHash }},
		"sticky cookie":  {siteApp("", spec.Web{Sticky: spec.StickyCookie}), func(s *settings) { s.Homes = true }},
		"plain rollout":  {rolling(spec.Rollout{Stable: 1, Nodes: []string{"h1"}}), func(s *settings) { s.Rolling, s.Release = true, 1 }},
		"canary here": {rolling(spec.Rollout{Stable: 1, Share: 10, Nodes: []string{"h1", "h2"}}),
			func(s *settings) {
				s.Rolling, s.Release, s.Canary = true, 1, balancer.Canary{Share: 10, Here: true, Nodes: " h1 h2 "}
			}},
		"canary elsewhere": {rolling(spec.Rollout{Stable: 1, Hold: 1, Nodes: []string{"h2"}}),
			func(s *settings) { s.Rolling, s.Held, s.Release, s.Canary.Nodes = true, true, 1, " h2 " }},
	} {
		want := balancer.DefaultSettings()
		tc.change(&want)
		want.MovesStreams = tc.app.Balance.MoveStreams == ""
		check(t, name, balanceOf(tc.app, "h1"), want)
	}
}

func TestLimitsOf(t *testing.T) {
	app := spec.App{Process: spec.Process{SendProxy: spec.SendProxyV2}}
	app.Clients = spec.Clients{Connections: 9, PerClient: 2, ProxyProtocol: []string{":80", spec.AllAddresses},
		TrustedProxies: []string{"10.0.0.0/8"}}
	check(t, "gate", appGate(app, hclog.NewNullLogger()), tcp.Gate{Connections: 9, PerClient: 2, Named: true,
		Proxied: map[string]bool{"null:80:4": true, tcp.AllListeners: true},
		Trusted: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}})
	plain := appGate(spec.App{}, hclog.NewNullLogger())
	check(t, "headers by default", plain.Named || plain.Proxied != nil, false)
	for text, want := range map[string]tcp.HeaderVersion{"": 0, spec.SendProxyV1: 1, spec.SendProxyV2: 2} {
		check(t, "header of "+text, ProxyHeaderVersion(spec.Process{SendProxy: text}), want)
	}
}

func TestSharedGate(t *testing.T) {
	app := func(w spec.Web, addr string, trusted ...string) spec.App {
		return spec.App{Care: spec.Care{Web: w, Clients: spec.Clients{ProxyProtocol: []string{addr}, TrustedProxies: trusted}}}
	}
	hosts, paths := spec.Web{Hosts: []string{"a.test"}}, spec.Web{Paths: []string{"/a"}}
	all, proxied := spec.AllAddresses, map[string]bool{tcp.AllListeners: true}
	nets := []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("11.0.0.0/8")}
	for name, tc := range map[string]struct {
		a, b spec.App
		want tcp.Gate
	}{
		"no site wants it": {app(spec.Web{}, all), app(hosts, ":3000"), tcp.Gate{}},
		"networks add up": {app(hosts, all, "10.0.0.0/8"), app(paths, all, "11.0.0.0/8"),
			tcp.Gate{Proxied: proxied, Trusted: nets, Direct: true}},
		"one trusts everyone": {app(hosts, all), app(paths, all, "11.0.0.0/8"), tcp.Gate{Proxied: proxied}},
	} {
		c := &spec.Cluster{Apps: spec.NewApps(map[string]spec.App{"a": tc.a, "b": tc.b})}
		check(t, name, sharedGate(c), tc.want)
	}
}

func TestDecisionIsExplained(t *testing.T) {
	p, s := &Plane{cluster: &cluster.View{Node: "h1"}}, time.Second
	d := balancer.Decision{At: time.Unix(9, 0), Client: netip.MustParseAddr("192.0.2.1"), Policy: "p", Why: balancer.WhyCheaperThere,
		Target: balancer.Target{Kind: balancer.KindPeer, ID: "h2"}, Median: s, Hop: 2 * s, Margin: 3 * s, ZoneMargin: 4 * s,
		Waiting: 5, Peers: 6,
		Considered: []balancer.Candidate{{}, {Node: "h3"}, {Node: "h2", Drawn: true, Far: true, Free: 5, Cost: 6 * s, Score: 7, Age: 8 * s,
			Ejected: 9 * s, Load: balancer.Load{Workers: 1, Open: 2, Long: 3, Service: 4 * s}}}}
	state := d.Considered[0].State.String()
	check(t, "decision", p.decision(d), api.Decision{Time: d.At.UTC(), Client: "192.0.2.1", Policy: "p", Kind: api.PlacedThere,
		Target: "h2", Why: d.Why.String(), Reason: "that server is faster by more than the network hop (2s) plus the margin (3s)",
		Median: 1, Hop: 2, Margin: 3, ZoneMargin: 4, Waiting: 5, Peers: 6, Considered: []api.Candidate{
			{Node: "h1", Here: true, Compared: true, State: state}, {Node: "h3", State: state},
			{Node: "h2", Compared: true, State: state, OtherZ: true, Workers: 1, Open: 2, Long: 3, Service: 4, Free: 5, Expected: 6,
				Score: 7, Age: 8, Ejected: 9}}})
	here := p.decision(balancer.Decision{Target: balancer.Target{Kind: balancer.KindWorker}})
	check(t, "kind and client", [2]string{here.Kind, here.Client}, [2]string{api.PlacedHere, ""})
}
