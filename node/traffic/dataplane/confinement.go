package dataplane

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"meshnode/balancer"
	"meshnode/balancer/confine"
	"meshnode/mesh"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
	"meshnode/node/workers/supervisor"
)

// noteCrash reports whether the worker was serving a client.
func (p *Plane) noteCrash(e supervisor.Exit) bool {
	picker := p.Balancer.Lookup(e.App)
	return picker != nil && picker.NoteCrash(e.ID, e.Reason, time.Now())
}

// shareHarm tells a sample of the peers about harmful requests: when something changes, and regularly for as long as something is confined.
// They pass it on, so that no server's work grows with the cluster.
func (p *Plane) shareHarm(ctx context.Context) {
	const pausePerPeer = 10 * time.Millisecond
	var sends sync.WaitGroup
	defer sends.Wait()
	var repeat <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.Balancer.HarmChanged():
		case <-repeat:
		}
		reports, peers := p.collectHarm(), p.chooseHarmReaders()
		if len(reports.Apps) == 0 {
			repeat = nil
			continue
		}
		repeat = time.After(confine.ReportInterval)
		for _, peer := range peers {
			sends.Go(func() { p.sendHarm(ctx, p.cluster.Client(peer), reports) })
		}
		select { // with the timeout, this limits the calls in flight
		case <-ctx.Done():
		case <-time.After(time.Duration(len(peers)+1) * pausePerPeer):
		}
	}
}

func (p *Plane) chooseHarmReaders() []mesh.Member {
	peers := p.cluster.LivePeers()
	if len(peers) == 0 {
		return nil
	}
	var names []string
	for _, peer := range peers {
		names = append(names, peer.Name)
	}
	sample := p.cluster.Gossip.SampleOf(names)
	return slices.DeleteFunc(peers, func(m mesh.Member) bool { return !slices.Contains(sample, m.Name) })
}

func (p *Plane) collectHarm() api.HarmReports {
	reports := api.HarmReports{Node: p.cluster.Node, Apps: make(map[string]json.RawMessage)}
	for name, app := range p.cluster.State().Apps.All() {
		picker := p.Balancer.Lookup(name)
		if picker == nil || !app.Web.IsHTTP() {
			continue
		}
		var slots []string
		for _, s := range p.Supervisor.StatusOf(name) {
			if s.State != supervisor.StateFailed && s.State != supervisor.StateStopped {
				slots = append(slots, fmt.Sprintf("%s/%d", name, s.Slot))
			}
		}
		report := picker.ReportHarm(slots, time.Now())
		if report.IsEmpty() {
			continue
		}
		raw, err := json.Marshal(report)
		if err != nil {
			p.log.Error("a report about harmful requests cannot be sent", "app", name, "err", err)
			continue
		}
		reports.Apps[name] = raw
	}
	return reports
}

func (p *Plane) sendHarm(ctx context.Context, peer *api.Client, reports api.HarmReports) {
	ctx, cancel := context.WithTimeout(ctx, p.cluster.PeerTimeout())
	defer cancel()
	_, err := api.Ask(ctx, peer, api.OpShareHarm, reports)
	if err != nil {
		p.log.Debug("a peer has missed a report about harmful requests", "err", err)
	}
}

// PeerRoutes returns the API routes for peers.
func (p *Plane) PeerRoutes() []api.Route { return []api.Route{api.OpShareHarm.Handle(p.mergeHarm)} }

func (p *Plane) mergeHarm(_ context.Context, _ api.Request, reports api.HarmReports) (api.None, error) {
	for app, raw := range reports.Apps {
		var report confine.Report
		err := json.Unmarshal(raw, &report)
		if err != nil {
			return api.None{}, fmt.Errorf("read the report about %s: %w", app, err)
		}
		picker := p.Balancer.Lookup(app)
		if picker != nil {
			picker.MergeHarm(reports.Node, report, time.Now())
		}
	}
	return api.None{}, nil
}

// listConfinedWarnings is the same on all servers, but for details. The status keeps one warning for each subject.
func (p *Plane) listConfinedWarnings(scope api.Scope) (out []api.Warning) {
	const maxPerApp = 5
	now := time.Now()
	for name, app := range scope.Select(p.cluster.State()) {
		picker := p.Balancer.Lookup(name)
		if picker == nil || app.Stopped {
			continue
		}
		all := picker.ListConfined(now)
		for _, c := range all[:min(len(all), maxPerApp)] {
			out = append(out, newConfinedWarning(name, c, now))
		}
	}
	return out
}

func newConfinedWarning(app string, c balancer.Confinement, now time.Time) api.Warning {
	about, action := findings.About{App: app, Subject: c.Key}, describeConfinement(c)
	const restartTime = 20 * time.Second // a worker that is down for longer has another problem
	for _, s := range c.Servers {
		if c.Harm.IsFatal() && c.Age < restartTime {
			about.Nodes = append(about.Nodes, s.Name)
		}
	}
	switch c.Harm {
	case confine.Crashes:
		slot, _, _ := strings.Cut(strings.TrimPrefix(c.Worker, app+"/"), "#")
		at := now.Add(-c.Age).UTC()
		return findings.ConfinedCrash.New(about, action, c.Detail, api.ShellQuote(c.Node), slot,
			at.Add(-2*time.Second).Format(time.RFC3339), at.Add(time.Second).Format(time.RFC3339))
	case confine.Blocks:
		return findings.ConfinedBlock.New(about, action)
	case confine.Occupies:
		return findings.ConfinedFlood.New(about, action)
	default:
		return findings.ConfinedCrowd.New(about, action)
	}
}

func describeConfinement(c balancer.Confinement) string {
	switch {
	case c.Harm.IsFatal() && c.Workers <= 1:
		return "such requests are refused for a while after each incident"
	case !c.Harm.IsFatal():
		return fmt.Sprintf("it is confined to %d at a time on each worker", c.Limit)
	}
	var names []string
	share := 0
	for _, s := range c.Servers {
		names, share = append(names, s.Name), share+s.Share
	}
	return fmt.Sprintf("it is confined to %d of %d workers, on %s", share, c.Workers, strings.Join(names, ", "))
}
