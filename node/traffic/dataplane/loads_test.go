package dataplane

import (
	"context"
	"errors"
	"testing"
	"time"

	"meshnode/balancer"
	"meshnode/mesh"
	"meshnode/node/traffic/dataplane/carried"
	"meshnode/node/workers/supervisor"
	"meshnode/node/workers/supervisor/nodeipc"
	"meshnode/store/spec"
)

func testLoadsAreReportedAndHeard(t *testing.T, p *testPlane) {
	now := time.Now()
	p.put(spec.App{Name: "db", Listen: []string{":5432"}})
	p.put(spec.App{Name: "dns", Listen: []string{":53/udp"}})
	p.put(spec.App{Name: "off", Stopped: true})
	p.put(spec.App{Name: "web"})
	for _, app := range []string{"dns", "off"} {
		p.routes.Route(supervisor.Worker{ID: app + "/0#1", App: app})
	}
	local, _ := p.Loads.Local(now)
	ready := make(map[string]uint16)
	for _, a := range local {
		ready[a.App] = a.Ready
		check(t, "coming or hung", a.Coming || a.Hung, false)
	}
	check(t, "ready workers", ready, map[string]uint16{"dns": 1, "dns/udp": 1})
	check(t, "reported", p.Loads.Reported(), local)

	p.Balancer.SetLink("h2", true)
	receiveLoad := func(draining bool, apps ...string) {
		l := mesh.Load{Draining: draining}
		for _, app := range apps {
			l.Apps = append(l.Apps, mesh.AppLoad{App: app, Ready: 2, Outstanding: 5, Long: 1, Service: time.Millisecond})
		}
		p.Loads.ApplyRecord("h2", l, time.Now())
	}
	elsewhere := func() [2]bool {
		return [2]bool{p.Balancer.Picker("db").Elsewhere(), p.Balancer.Picker("web").Elsewhere()}
	}
	receiveLoad(false, "a", "db", "unknown", "web")
	check(t, "both are served", elsewhere(), [2]bool{true, true})
	check(t, "others", p.findOtherWorkers(supervisor.Worker{App: "db"}), supervisor.Others{Routed: true, Healthy: true})
	receiveLoad(false, "web")
	check(t, "db is left out", elsewhere(), [2]bool{false, true})
	receiveLoad(true, "db", "web")
	check(t, "a draining peer keeps its services", elsewhere(), [2]bool{true, false})
	check(t, "a draining peer is healthy", p.Plane.hasHealthyInstance("db"), false)
	p.Loads.ClearDraining("h2")
	check(t, "stopping peers", len(p.routes.parts), 0)
	receiveLoad(false, "db", "web")
	p.Loads.Forget("h2")
	check(t, "forgotten", elsewhere(), [2]bool{})
	p.Balancer.SetLink("h2", true)
	receiveLoad(false, "db", "web")
	check(t, "back with the same record", elsewhere(), [2]bool{true, true})
	p.put(spec.App{Name: "web", Stopped: true})
	p.Loads.Local(now)
	check(t, "web is stopped", elsewhere(), [2]bool{true, false})
}

func testSessionsOfServicesWaitForALostPeer(t *testing.T, p *testPlane) {
	p.put(spec.App{Name: "web"})
	isWaiting := func(now time.Time) bool {
		_, isAnyPaused := p.Pauses.expirePauses(now)
		return isAnyPaused
	}
	p.Pauses.PeerLost("h2", true)
	since := p.Pauses.peers["h2"].since
	toCall, _ := p.Pauses.expirePauses(since.Add(8 * time.Second))
	check(t, "called after 8 s", len(toCall), 0)
	toCall, _ = p.Pauses.expirePauses(since.Add(9500 * time.Millisecond))
	check(t, "called in the last second", toCall, []string{"h2"})
	check(t, "waits for 10 s without a service", isWaiting(since.Add(10*time.Second)), true)
	check(t, "waits longer without a service", isWaiting(since.Add(10*time.Second+1)), false)
	p.put(spec.App{Name: "pool", Listen: []string{":6379"}})
	p.put(spec.App{Name: "single", Listen: []string{":5432"}})
	p.routes.Route(supervisor.Worker{ID: "pool/0#1", App: "pool"})
	p.Pauses.PeerLost("h2", true)
	paused := p.Pauses.peers["h2"]
	p.Pauses.PeerLost("h2", true)
	check(t, "beginning after a second loss", p.Pauses.peers["h2"].since, paused.since)
	check(t, "services", paused.services, map[string]bool{"pool": true, "single": true})
	check(t, "wake-ups", len(p.Pauses.wake), 1)
	waiting := func(after time.Duration) int {
		p.Pauses.expirePauses(paused.since.Add(after))
		return len(p.Pauses.peers["h2"].failoverAt)
	}
	check(t, "waiting at first", waiting(0), 2)
	p.routes.Route(supervisor.Worker{ID: "single/0#1", App: "single"})
	check(t, "waiting once one has a successor", waiting(0), 1)
	check(t, "waiting just before the pool's limit", waiting(10*time.Second-1), 1)
	check(t, "waiting at the pool's limit", waiting(10*time.Second), 0)
	check(t, "waits at the limit", isWaiting(paused.since.Add(30*time.Second)), true)
	check(t, "waits after the limit", isWaiting(paused.since.Add(30*time.Second+1)), false)
	p.Pauses.PeerLost("h2", true)
	p.Pauses.PeerRejoined("h2", false)
	check(t, "waits when only gossip has it back", isWaiting(time.Now()), true)
	p.Pauses.PeerReturned("h2")
	check(t, "waits after the return", isWaiting(time.Now()), false)
}

func testMarkedWorkerIsNotDrained(t *testing.T, p *testPlane) {
	w := supervisor.Worker{ID: "web/0#1", App: "web"}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	p.routes.Route(w)
	p.routes.load(w, nodeipc.Load{Open: 2})
	check(t, "open by the worker's report", p.Balancer.Picker("web").Open(w.ID), 2)
	p.routes.load(w, nodeipc.Load{})
	must(t, (workerClients{p.routes, w}).Drained(ended))
	f, err := carried.Lock(p.folder, w.ID)
	must(t, err)
	marks := p.Mark()
	marks.files[w.ID] = f
	marks.keep([]string{w.ID})
	check(t, "waits for the mark", errors.Is(workerClients{p.routes, w}.Drained(ended), context.Canceled), true)
	p.routes.resetLingering(w)
	check(t, "reset requested", carried.ResetRequested(f), true)
	p.requests.peerStreams.Add(1)
	check(t, "streams left", p.Plane.HasPeerStreams() && p.Plane.AwaitPeerStreams(ended) == 1, true)
	check(t, "waits for the stream", errors.Is(marks.Carried(ended), context.Canceled), true)
	must(t, (workerClients{p.routes, w}).Drained(ended))
	p.requests.peerStreams.Add(-1)
	must(t, marks.Carried(ended))
	check(t, "streams left at the end", p.Plane.HasPeerStreams(), false)
	check(t, "tie of an unknown app", appTraffic{balancer.New("h1")}.StickyWait("web"), 0)
}
