package dataplane

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"meshnode/balancer/web"
	"meshnode/node/portable/api"
	"meshnode/node/traffic/dataplane/rules"
	"meshnode/node/workers/supervisor"
	"meshnode/node/workers/supervisor/nodeipc"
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
	check(t, "private port", private.Alone &&
		private.Port > 0 &&
		private.Address == "127.0.0.1" &&
		!private.IPv6, true)
	must(t, private.Share.Close())
}

func testTakenPortIsAFaultUntilTheAppStops(t *testing.T, p *testPlane) {
	addr := localAddr(takenPort(t))
	app := p.put(spec.App{Name: "web", Listen: []string{addr}})
	p.cluster.Draining.Store(true)
	p.syncListeners()
	check(t, "tries while draining", len(p.routes.faults()), 0)
	p.cluster.Draining.Store(false)
	p.syncListeners()
	all := slices.DeleteFunc(p.Listeners(), func(l api.Listener) bool { return l.App == "" })
	if len(all) != 1 {
		t.Fatalf("got listeners %+v, want one", all)
	}
	check(t, "listener", all[0], api.Listener{App: "web", Node: "h1", Addr: addr, State: api.ListenerFailed, Error: all[0].Error})
	key, host, port, _ := parseListenAddr(addr)
	w := p.nodeWorker("web", 0)
	check(t, "errno", p.routes.Listen(w, nodeipc.Query{Key: key, Address: host, Port: port}).Errno, -int(syscall.EADDRINUSE))
	check(t, "asker", p.routes.listeners[listenKey{"web", key}].requester, w.ID)
	p.routes.Ended(w)
	check(t, "asker after its end", p.routes.listeners[listenKey{"web", key}].requester, "")

	p.reserve("web", "other")
	p.reserve("deleted", "key")
	app.Stopped = true
	p.put(app)
	p.syncListeners()
	check(t, "faults and listeners left", len(p.routes.faults())+p.openPorts("web")+p.openPorts("deleted"), 0)
	check(t, "ports of the sites", p.openPorts(""), 2)
	check(t, "no permission", p.describeListenError(key, fmt.Errorf("bind: %w", syscall.EACCES)), "this user may not open the port")
	check(t, "errno of another error", errno(errors.New("no such host")), syscall.EADDRNOTAVAIL)
}

func testVacantAddressIsGivenBack(t *testing.T, p *testPlane) {
	p.put(spec.App{Name: "web", Mode: spec.ModeCluster})
	addr := localAddr(takenPort(t))
	p.apply(fsm.Command{Learn: &fsm.Learn{App: "web", Listen: []string{addr}}})
	p.reserve("web", "unused")
	p.syncListeners()
	p.checkListeners(time.Now().Add(-time.Hour))
	p.syncListeners()
	check(t, "open without a worker", p.openPorts("web"), 1)
	p.routes.Route(p.nodeWorker("web", 0))
	check(t, "unsettled", p.checkListeners(time.Now().Add(-vacantTimeout)), true)
	p.syncListeners()
	p.syncListeners()
	check(t, "open at the limit", p.openPorts("web"), 0)
	if len(p.learner.queue) != 1 {
		t.Fatalf("got %d addresses to forget, want 1", len(p.learner.queue))
	}
	gone := <-p.learner.queue
	check(t, "address to forget", gone, addrChange{app: "web", addr: addr, remove: true})
	for vacant, want := range []int{1, 0} {
		p.learner.isListenerUnused = func(context.Context, string, string) bool { return vacant == 1 }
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
	for key, call := range map[string]listenCall{"admin": {host: "127.0.0.1", port: 1}, "main": {port: 2, order: 1},
		"late": {port: 3, order: 2}, "local": {host: "localhost", port: 4, order: -1}} {
		l := p.routes.ensureListener(listenKey{"web", key}, "", 0)
		l.listenCall = call
		l.addWorker("w", nil)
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

// When all workers of an app concurrently request a port that another app has stopped using, each of them gets it.
func testPortGoesToAllWorkersOfAnotherApp(t *testing.T, p *testPlane) {
	p.put(spec.App{Name: "old", Mode: spec.ModeCluster})
	p.put(spec.App{Name: "new"})
	w, q := p.nodeWorker("old", 0), p.reserve("old", "key")
	p.routes.Route(w)
	p.routes.Listen(w, q)
	check(t, "while it is in use", p.routes.Listen(p.nodeWorker("new", 9), q).Errno, -int(syscall.EADDRINUSE))
	check(t, "listeners of the service", len(p.routes.serviceHooks().Listeners("old")), 1)
	listed := api.Listener{App: "old", Node: "h1", Addr: localAddr(q.Port), State: api.ListenerOpen, Learned: true, Key: "key", Held: true}
	check(t, "listed", slices.Contains(p.Listeners(), listed), true)
	p.routes.Unlisten(w, "key")
	var calls sync.WaitGroup
	for slot := range 4 {
		next := p.nodeWorker("new", slot)
		calls.Go(func() { check(t, "once it is closed", p.routes.Listen(next, q).Errno, 0) })
	}
	calls.Wait()
	owner, _ := p.routes.findPortOwner(q.Port)
	check(t, "owner", owner, "new")
}

func testLocationsShareANewRateLimit(t *testing.T, p *testPlane) {
	p.requests.sites.limits.nextGeneration()
	part := rules.Part{Web: spec.Web{Edge: spec.Edge{RateLimit: spec.Rate{Requests: 5, Seconds: 60}}}}
	whole := p.requests.buildRateLimit("web", part)
	part.Path = "/a"
	check(t, "the same limiter", whole != nil && whole == p.requests.buildRateLimit("web", part), true)
}

func testProgramKeepsItsOwnAddress(t *testing.T, p *testPlane) {
	app := spec.App{Name: "db", Care: spec.Care{Service: spec.Service{Connect: "127.0.0.1:5432"}}}
	for addr, want := range map[string]bool{"127.0.0.1:5432": true, "127.0.0.1:5433": false} {
		check(t, addr, p.routes.isHeldByProgram(app, addr), want)
	}
	app.Placement.Nodes = []string{"h2"}
	held := p.routes.isHeldByProgram(app, "127.0.0.1:5432")
	check(t, "held on a server that may not run it", held, false)
}
