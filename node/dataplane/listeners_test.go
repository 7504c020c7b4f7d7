package dataplane

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"syscall"
	"testing"
	"time"

	"meshnode/balancer/proxy/web"
	"meshnode/node/api"
	"meshnode/node/supervisor"
	"meshnode/node/supervisor/nodeipc"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

func testNodeWorkerIsPickedWhileItListens(t *testing.T, p *testPlane) {
	app := p.put(spec.App{Name: "web"})
	w, other, q := p.nodeWorker("web", 0), p.nodeWorker("web", 1), p.reserve("web", "key")
	ready := func() bool { return p.Balancer.Picker("web").Ready(w.ID) }
	p.routes.Route(w)
	check(t, "ready before it listens", ready(), false)
	q.Data = json.RawMessage(`1`)
	want := nodeipc.Reply{Address: "127.0.0.1", Port: q.Port, Data: q.Data}
	check(t, "reply", p.routes.Listen(w, q), want)
	check(t, "ready once it listens", ready(), true)
	check(t, "follows with an address untold", p.HasApplied(app), false)
	check(t, "addresses to record", len(p.learner.queue), 1)
	q.Data = json.RawMessage(`2`)
	check(t, "reply to the second worker", p.routes.Listen(other, q), want)
	p.routes.Unlisten(w, q.Key)
	check(t, "ready after it closed its server", ready(), false)
	p.routes.Listen(w, q)
	p.routes.Unroute(w)
	p.routes.Unroute(w)
	check(t, "ready after Unroute", ready(), false)
	check(t, "changes told", p.changes, 2)
	_, known := p.routes.taking(w.ID)
	check(t, "known while it drains", known, true)
	p.routes.Ended(w)
	p.routes.Ended(other)
	_, known = p.routes.taking(w.ID)
	check(t, "known after its end", known || p.routes.hasListeningWorker(listenKey{"web", q.Key}), false)
	check(t, "listen on a descriptor", p.routes.Listen(w, nodeipc.Query{FD: true}).Errno, -int(syscall.ENOTSUP))

	p.routes.Route(supervisor.Worker{ID: "job/0#1", App: "job", Mode: supervisor.ModePort})
	check(t, "a worker that serves nothing is ready", p.Balancer.Picker("job").Ready("job/0#1"), false)

	private := p.routes.Listen(w, nodeipc.Query{})
	check(t, "private port", private.Alone && private.Port > 0 && private.Address == "127.0.0.1" && !private.IPv6, true)
	must(t, private.Share.Close())
}

func testTakenPortIsAFaultUntilTheAppStops(t *testing.T, p *testPlane) {
	addr := localAddr(takenPort(t))
	app := p.put(spec.App{Name: "web", Listen: []string{addr}})
	p.cluster.Draining.Store(true)
	p.syncListeners(nil)
	check(t, "tries while draining", len(p.routes.faults()), 0)
	p.cluster.Draining.Store(false)
	p.syncListeners(nil)
	all := slices.DeleteFunc(p.Listeners(), func(l api.Listener) bool { return l.App == "" })
	if len(all) != 1 {
		t.Fatalf("got listeners %+v, want one", all)
	}
	check(t, "listener", all[0], api.Listener{App: "web", Node: "h1", Addr: addr, State: api.ListenerFailed, Error: all[0].Error})
	key, host, port, _ := parseListenAddr(addr)
	w := p.nodeWorker("web", 0)
	check(t, "errno", p.routes.Listen(w, nodeipc.Query{Key: key, Address: host, Port: port}).Errno, -int(syscall.EADDRINUSE))
	check(t, "asker", p.routes.asked[listenKey{"web", key}], w.ID)
	p.routes.Ended(w)
	check(t, "asker after its end", p.routes.asked[listenKey{"web", key}], requesterExited)

	p.reserve("web", "other")
	p.reserve("deleted", "key")
	app.Stopped = true
	p.put(app)
	p.syncListeners(nil)
	check(t, "faults and listeners left", len(p.routes.faults())+p.openPorts("web")+p.openPorts("deleted"), 0)
	check(t, "ports of the sites", p.openPorts(""), 2)
	check(t, "no permission", p.describeListenError(key, fmt.Errorf("bind: %w", syscall.EACCES)), "this user may not open the port")
	check(t, "errno of another error", errno(errors.New("no such host")), syscall.EADDRNOTAVAIL)
}

func testVacantAddressIsGivenBack(t *testing.T, p *testPlane) {
	now := time.Now()
	p.put(spec.App{Name: "web", Listen: []string{":3000"}})
	p.apply(fsm.Command{Learn: &fsm.Learn{App: "web", Listen: []string{":3001"}}})
	for _, key := range []string{"null:3000:4", "null:3001:4", "unused"} {
		p.reserve("web", key)
	}
	after := func(d time.Duration) int {
		p.releaseVacant(p.cluster.State(), now.Add(d))
		return p.openPorts("web")
	}
	check(t, "open without a worker", after(-time.Hour), 3)
	p.routes.Route(p.nodeWorker("web", 0))
	check(t, "open at first", after(0), 3)
	check(t, "open just before the limit", after(10*time.Second-1), 3)
	check(t, "open at the limit", after(10*time.Second), 2)
	after(11 * time.Second)
	if len(p.learner.queue) != 1 {
		t.Fatalf("got %d addresses to forget, want 1", len(p.learner.queue))
	}
	gone := <-p.learner.queue
	check(t, "address to forget", gone, addrChange{app: "web", addr: ":3001", remove: true})
	for vacant, want := range []int{1, 0} {
		p.learner.opts.IsListenerUnused = func(context.Context, string, string) bool { return vacant == 1 }
		p.learner.removeAddr(t.Context(), gone)
		check(t, "learned addresses", len(p.cluster.State().Apps.Get("web").Learned), want)
	}
}

func testLearnerRecordsAddressesThatStay(t *testing.T, p *testPlane) {
	p.put(spec.App{Name: "web", Listen: []string{":3000"}})
	l := p.learner
	l.hasListeningWorker = func(k listenKey) bool { return k == listenKey{"web", "stays"} }
	for key, addr := range map[string]string{"stays": ":3001", "tried": ":3002", "": ":3003"} {
		l.recordAddr(t.Context(), addrChange{app: "web", addr: addr, key: key})
	}
	check(t, "addresses", slices.Sorted(slices.Values(p.tcpAddrs("web"))), []string{":3000", ":3001", ":3003"})
	l.learnAddr("web", ":3000", "")
	l.learnAddr("web", ":3001", "")
	l.learnAddr("unknown", ":3002", "")
	check(t, "queued though known", len(l.queue), 0)
	for range learnQueueSize {
		l.learnAddr("web", ":3004", "")
	}
	l.enqueueChange(addrChange{app: "dropped"})
	check(t, "done", [2]bool{l.hasRecordedAll("web"), l.hasRecordedAll("dropped")}, [2]bool{false, true})
}

func testRequestsGoToThePublicListener(t *testing.T, p *testPlane) {
	for key, f := range map[string]listenInfo{"admin": {address: "127.0.0.1", port: 1}, "main": {port: 2, order: 1},
		"late": {port: 3, order: 2}, "local": {address: "localhost", port: 4, order: -1}} {
		p.routes.held[listenKey{"web", key}], p.routes.data[listenKey{"web", key}] = map[string]bool{"w": true}, f
	}
	for _, tc := range []struct {
		app  spec.App
		to   web.Endpoint
		want string
	}{
		{spec.App{}, web.Endpoint{Worker: "w"}, "main"},
		{spec.App{}, web.Endpoint{Worker: "other"}, ""},
		{spec.App{}, web.Endpoint{Worker: "w", Port: 4}, "local"},
		{spec.App{}, web.Endpoint{Worker: "w", Port: 5}, ""},
		{spec.App{Listen: []string{":3"}}, web.Endpoint{Worker: "w"}, "late"},
		{spec.App{Listen: []string{":3"}, Env: map[string]string{"PORT": "1"}}, web.Endpoint{Worker: "w"}, "admin"},
	} {
		tc.app.Name, tc.to.App = "web", "web"
		p.put(tc.app)
		got, _ := p.routes.findSiteListener(tc.to)
		check(t, fmt.Sprint(tc.app.Listen, tc.app.Env, tc.to), got, tc.want)
	}
}

func testWhoHasThePortsOfSites(t *testing.T, p *testPlane) {
	hosts := []string{"a.test"}
	site, port := siteApp("site", spec.Web{Hosts: hosts}), p.reserve("owner", "key").Port
	staged, given, former := site, site, site
	staged.Process.Typed, given.Listen, former.Learned = []string{"stage=test"}, []string{localAddr(port)}, []string{":7"}
	c := &spec.Cluster{Apps: spec.NewApps(map[string]spec.App{"site": site, "staged": staged, "given": given, "former": former,
		"owner": site, "plain": {Listen: []string{":8"}}, "stopped": {Listen: []string{":9"}, Stopped: true},
		"through": siteApp("through", spec.Web{Hosts: hosts, TLS: spec.TLSPassthrough})})}
	for _, tc := range []struct {
		app            string
		port           int
		public, leaves bool
	}{
		{"site", 80, true, false}, {"site", 443, false, false}, {"through", 443, true, false}, {"through", 80, false, false},
		{"plain", 80, false, false}, {"plain", port, false, false}, {"site", port, false, true}, {"through", port, false, true},
		{"given", port, false, false}, {"owner", port, false, false}, {"staged", 6, false, true}, {"site", 7, false, true},
		{"former", 7, false, false}, {"site", 8, false, true}, {"site", 9, false, false},
	} {
		got := [2]bool{servesOnSitePort(c, tc.app, tc.port), p.routes.shouldSkipPort(c, tc.app, tc.port)}
		check(t, fmt.Sprint("public and leaves for ", tc.app, " at ", tc.port), got, [2]bool{tc.public, tc.leaves})
	}
}

func TestStableListenLeavesOutMovedPorts(t *testing.T) {
	app := spec.App{Name: "web", Listen: []string{"127.0.0.1:1"}, Standing: spec.Standing{Rollout: spec.Rollout{Stable: 3}}}
	for mode, want := range map[supervisor.Mode][]string{supervisor.ModePort: {":2"}, supervisor.ModeCluster: {":1", ":2"}} {
		old := spec.App{Mode: spec.Mode(mode), Listen: []string{":1", ":2"}, Standing: spec.Standing{Release: 3}}
		check(t, string(mode), stableAddrs(&spec.Cluster{History: map[string][]spec.Past{"web": {{App: old}}}}, app), want)
	}
}

func testDatagramSocketOfANodeWorker(t *testing.T, p *testPlane) {
	p.put(spec.App{Name: "dns"})
	w, q := p.nodeWorker("dns", 0), nodeipc.Query{Key: "key", Address: "127.0.0.1", Family: "udp4"}
	p.routes.Route(w)
	ready := func() bool { return p.Balancer.Picker(datagramsOf("dns")).Ready(w.ID) }
	check(t, "ready without a socket", ready(), false)
	must(t, p.routes.share(w, q).Share.Close())
	check(t, "ready with a socket", ready(), true)
	at, ok := p.routes.datagramsAt(w.ID, "key")
	check(t, "has a loopback address", ok && at.Addr().IsLoopback() && at.Port() > 0, true)
	p.routes.Unlisten(w, "key")
	check(t, "ready after closing it", ready(), false)
	p.syncDatagrams(spec.App{Name: "dns", Process: spec.Process{Fork: true}}, nil)
	at, _ = p.routes.datagramsAt(w.ID, "key")
	check(t, "address once the app binds by itself", at, netip.AddrPort{})
	for addr, want := range map[string][2]string{":53/udp": {"0.0.0.0:53:udp4", ":53:udp6"}, ":53": {},
		"[::1]:53/udp": {"::1:53:udp6", "::1:53:udp6"}, "127.0.0.1:53/udp": {"127.0.0.1:53:udp4", "127.0.0.1:53:udp4"}} {
		shared, _ := datagramQuery(addr, true)
		own, _ := datagramQuery(addr, false)
		check(t, "keys of "+addr, [2]string{shared.Key, own.Key}, want)
	}
}

func testPortIsClearedOnlyWhereNobodyListens(t *testing.T, p *testPlane) {
	w, q := p.nodeWorker("old", 0), p.reserve("old", "key")
	app := p.put(spec.App{Name: "old", Listen: []string{localAddr(q.Port)}})
	p.routes.Route(w)
	check(t, "cleared though configured", p.routes.reclaimPort("new", q.Port), false)
	app.Listen = nil
	p.put(app)
	p.routes.Listen(w, q)
	check(t, "taken for others only", [2]bool{p.routes.isUsedByOtherApp("new", q.Port), p.routes.isUsedByOtherApp("old", q.Port)},
		[2]bool{true, false})
	check(t, "moved", [2]bool{p.routes.hasMoved("old", "former", q.Port), p.routes.hasMoved("old", "key", q.Port)}, [2]bool{true, false})
	check(t, "cleared though in use", p.routes.reclaimPort("new", q.Port), false)
	owner, _ := p.routes.findPortOwner(q.Port)
	check(t, "owner", owner, "old")
	check(t, "listeners of the service", len(p.routes.serviceHooks().Listeners("old")), 1)
	listed := api.Listener{App: "old", Node: "h1", Addr: localAddr(q.Port), State: api.ListenerOpen, Learned: true, Key: "key", Held: true}
	check(t, "listed", slices.Contains(p.Listeners(), listed), true)
	p.routes.Unlisten(w, "key")
	check(t, "taken once closed", p.routes.isUsedByOtherApp("new", q.Port), false)
	check(t, "cleared for its own app", p.routes.reclaimPort("old", q.Port), false)
	check(t, "cleared once closed", p.routes.reclaimPort("new", q.Port), true)
}

func testClosingAnAppLeavesOthersAlone(t *testing.T, p *testPlane) {
	r := p.routes
	for _, app := range []string{"a", "b"} {
		k := listenKey{app, "key"}
		r.held[k], r.data[k], r.fault[k], r.asked[k] = nil, listenInfo{}, syscall.EACCES, "w"
		r.empty[k], r.opening.confined[k] = time.Time{}, true
	}
	for i, app := range []string{"a", "b"} {
		r.close(app)
		got := []int{len(r.held), len(r.data), len(r.fault), len(r.asked), len(r.empty), len(r.opening.confined)}
		check(t, "entries after closing "+app, got, slices.Repeat([]int{1 - i}, len(got)))
	}
}

func testProgramKeepsItsOwnAddress(t *testing.T, p *testPlane) {
	app := spec.App{Name: "db", Care: spec.Care{Service: spec.Service{Connect: "127.0.0.1:5432"}}}
	for addr, want := range map[string]bool{"127.0.0.1:5432": true, "127.0.0.1:5433": false} {
		held, _ := p.isHeldByProgram(app, addr)
		check(t, addr, held, want)
	}
	app.Placement.Nodes = []string{"h2"}
	held, _ := p.isHeldByProgram(app, "127.0.0.1:5432")
	check(t, "held on a server that may not run it", held, false)
}
