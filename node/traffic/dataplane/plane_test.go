package dataplane

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/armon/go-metrics"
	"github.com/hashicorp/go-hclog"

	"meshnode/balancer"
	"meshnode/balancer/tcp"
	"meshnode/balancer/udp"
	"meshnode/mesh"
	"meshnode/node/cluster"
	"meshnode/node/cluster/clustertest"
	"meshnode/node/portable/api"
	"meshnode/node/traffic/dataplane/purges"
	"meshnode/node/workers/supervisor"
	"meshnode/node/workers/supervisor/nodeipc"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// testPlane is the data plane of a cluster of one server, h1, without a keeper, a peer port or worker processes.
type testPlane struct {
	*Plane
	t           *testing.T
	changes     int // calls of the change callback
	http, https netip.AddrPort
	kept        keptSocket
}

// keptSocket gives the next listener a socket as if inherited during an upgrade, and calls opened once that listener accepts.
type keptSocket struct {
	forgetful
	fd     int
	opened func()
}

func (k *keptSocket) Take(string, string) (int, bool) { return k.fd, k.opened != nil }

func (k *keptSocket) Hold(string, string, int) {
	if opened := k.opened; opened != nil {
		k.opened = nil
		opened()
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func check[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

// The subtests share one store, because each store takes a second or two to elect its leader.
func TestPlane(t *testing.T) {
	st, err := clustertest.Open(t.Context(), t.TempDir(), "h1-1")
	must(t, err)
	defer st.Close()
	for name, test := range map[string]func(*testing.T, *testPlane){
		"PickersFollowTheApps":                testPickersFollowTheApps,
		"FailedHandshakeGivesBackItsPlace":    testFailedHandshakeGivesBackItsPlace,
		"SiteFilesLastUntilTheirPathChanges":  testSiteFilesLastUntilTheirPathChanges,
		"ProgramKeepsItsOwnAddress":           testProgramKeepsItsOwnAddress,
		"LocationsShareANewRateLimit":         testLocationsShareANewRateLimit,
		"PortGoesToAllWorkersOfAnotherApp":    testPortGoesToAllWorkersOfAnotherApp,
		"TidyDropsOnlyDeadAppsWithoutWorkers": testTidyDropsOnlyDeadAppsWithoutWorkers,
		"NodeWorkerIsPickedWhileItListens":    testNodeWorkerIsPickedWhileItListens,
		"TakenPortIsAFaultUntilTheAppStops":   testTakenPortIsAFaultUntilTheAppStops,
		"VacantAddressIsGivenBack":            testVacantAddressIsGivenBack,
		"LearnerRecordsAddressesThatStay":     testLearnerRecordsAddressesThatStay,
		"RequestsGoToThePublicListener":       testRequestsGoToThePublicListener,
		"DatagramSocketOfANodeWorker":         testDatagramSocketOfANodeWorker,
		"LoadsAreReportedAndHeard":            testLoadsAreReportedAndHeard,
		"SessionsOfServicesWaitForALostPeer":  testSessionsOfServicesWaitForALostPeer,
		"MarkedWorkerIsNotDrained":            testMarkedWorkerIsNotDrained,
		"NoLocationOpensAPathUnasked":         testNoLocationOpensAPathUnasked,
		"SiteServesByItsRules":                testSiteServesByItsRules,
		"SiteCarriesTheAppsSettings":          testSiteCarriesTheAppsSettings,
		"SitePortsOpenWithTheirGate":          testSitePortsOpenWithTheirGate,
		"PassthroughHostsAndOwnPorts":         testPassthroughHostsAndOwnPorts,
		"ClosedSitePortWarns":                 testClosedSitePortWarns,
		"WorkerThatSpeaksTLSIsWarnedOf":       testWorkerThatSpeaksTLSIsWarnedOf,
	} {
		t.Run(name, func(t *testing.T) {
			test(t, newTestPlane(t, &cluster.View{Node: "h1", ID: "h1-1", Store: st, Logger: hclog.NewNullLogger()}))
		})
	}
}

// newTestPlane returns a plane with no apps.
func newTestPlane(t *testing.T, view *cluster.View) *testPlane {
	t.Helper()
	log, folder := hclog.NewNullLogger(), t.TempDir()
	must(t, os.Mkdir(filepath.Join(folder, "run"), 0o700))
	meter, err := metrics.New(&metrics.Config{}, &metrics.BlackholeSink{})
	must(t, err)
	tp, engine := &testPlane{t: t}, testRelay(t)
	opts := Options{Cluster: view, Logger: log, Folder: folder, Metrics: meter,
		OnReadyChange: func() { tp.changes++ }, CookieKeys: func() [][]byte { return nil },
		TLS: TLS{HasCertificate: func(host string) bool { return host == "certified.test" },
			Challenge: func(string, string) (string, bool) { return "", false }}}
	opts.Settings.AppBind = "127.0.0.1"
	p := newPlane(opts)
	tp.Plane = p
	p.requests = &httpProxy{}
	p.Balancer = balancer.New("h1")
	p.Proxy = tcp.New(tcp.Options{Balancer: p.Balancer, Relay: engine, Requests: p.requests, Logger: log, Keep: &tp.kept})
	p.Datagrams = udp.New(udp.Options{Picker: p.Balancer.Picker, Keep: forgetful{}, Logger: log, Floating: p.floatingIPs,
		Worker: func(worker, key string) (netip.AddrPort, bool) { return p.routes.datagramsAt(worker, key) }})
	pages := newPageStores(new(purges.Ledger))
	p.Loads.plane = p
	p.Pauses = Pauses{plane: p, wake: make(chan struct{}, 1), peers: make(map[string]*pausedPeer), awaited: make(map[string]time.Time)}
	p.learner = newLearner(opts)
	p.routes = newRoutes(p, opts, pages, forgetful{})
	p.requests.startEngine(p, opts, pages, engine)
	p.learner.hasListeningWorker = p.routes.hasListeningWorker
	p.Supervisor = supervisor.New(supervisor.Options{Dir: folder, Node: "h1", Router: p.routes, Logger: log, Metrics: meter})
	t.Cleanup(func() {
		_ = p.Close()
		p.Datagrams.Close()
		_ = p.CloseShared()
		p.Supervisor.Close(context.Background())
	})
	// The ports of the sites are open beforehand, so that the kernel chooses them.
	tp.http, err = p.Proxy.Listeners.Listen("", keyHTTP, "tcp", "127.0.0.1:0")
	must(t, err)
	tp.https, err = p.Proxy.Listeners.Listen("", keyHTTPS, "tcp", "127.0.0.1:0")
	must(t, err)
	tp.apply(fsm.Command{Set: &fsm.Set{Values: map[string]string{
		spec.SettingHTTPPort: fmt.Sprint(tp.http.Port()), spec.SettingHTTPSPort: fmt.Sprint(tp.https.Port())}}})
	p.cluster.SetMembers(map[string]mesh.Member{"h2": {Name: "h2"}})
	for name := range view.State().Apps.Names() {
		tp.apply(fsm.Command{Delete: &fsm.Delete{Name: name, PrevModified: fsm.Any}})
	}
	return tp
}

func (p *testPlane) apply(c fsm.Command) {
	p.t.Helper()
	_, err := p.cluster.Store.Apply(p.t.Context(), c)
	must(p.t, err)
}

// put stores an app and returns the stored version.
func (p *testPlane) put(app spec.App) spec.App {
	p.t.Helper()
	app.Command, app.Dir = []string{"x"}, "/"
	p.apply(fsm.Command{Put: &fsm.Put{App: app, PrevModified: fsm.Any}})
	return p.cluster.State().Apps.Get(app.Name)
}

func siteApp(name string, w spec.Web) spec.App { return spec.App{Name: name, Care: spec.Care{Web: w}} }

// nodeWorker returns a fake Node.js worker in cluster mode, which receives its sockets over IPC.
func (p *testPlane) nodeWorker(app string, slot int) supervisor.Worker {
	p.t.Helper()
	ours, theirs, err := nodeipc.Pair()
	must(p.t, err)
	family, err := nodeipc.NewFamily(ours, p.t.TempDir(), "1", os.Getuid(), nil)
	must(p.t, err)
	p.t.Cleanup(func() {
		_ = family.Close()
		theirs.Close()
	})
	return supervisor.Worker{ID: fmt.Sprintf("%s/%d#1", app, slot), App: app, Mode: supervisor.ModeCluster, Channel: family}
}

// reserve opens a listener of an app on a free port, and returns the query of a worker that asks for it.
func (p *testPlane) reserve(app, key string) nodeipc.Query {
	p.t.Helper()
	at, err := p.Proxy.Listeners.Listen(app, key, "tcp", "127.0.0.1:0")
	must(p.t, err)
	p.routes.ensureListener(listenKey{app, key}, "127.0.0.1", int(at.Port()))
	return nodeipc.Query{Key: key, Address: "127.0.0.1", Port: int(at.Port())}
}

// openPorts returns the number of an app's open listeners.
func (p *testPlane) openPorts(app string) (n int) {
	for _, l := range p.Proxy.Listeners.List() {
		if l.App == app {
			n++
		}
	}
	return n
}

// takenPort returns a port on which something else listens until the test ends.
func takenPort(t *testing.T) int {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	return l.Addr().(*net.TCPAddr).Port
}

func localAddr(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }

func testTidyDropsOnlyDeadAppsWithoutWorkers(t *testing.T, p *testPlane) {
	for _, app := range []string{"alive", "dead", "ending"} {
		w := supervisor.Worker{ID: app + "/0#1", App: app}
		p.Balancer.Picker(datagramsOf(app))
		if p.routes.Route(w); app != "ending" {
			p.routes.Unroute(w)
		}
	}
	p.lastConfig.Store(p.cluster.State())
	p.Loads.config = p.cluster.State()
	p.PruneApps(func(app string) bool { return app == "alive" })
	for app, want := range map[string]bool{"alive": true, "dead": false, "ending": true} {
		check(t, "picker of "+app, p.Balancer.Lookup(app) != nil, want)
		check(t, "datagram picker of "+app, p.Balancer.Lookup(datagramsOf(app)) != nil, want)
	}
	check(t, "pickers are looked up again", p.lastConfig.Load() == nil && p.Loads.config == nil, true)
}

func testPickersFollowTheApps(t *testing.T, p *testPlane) {
	app := p.put(spec.App{Name: "web", Care: spec.Care{Balance: spec.Balance{Policy: spec.PolicyRandom}}})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { p.watchApps(ctx) })
	running.Go(func() { p.learner.run(ctx) })
	p.learner.learnAddr("web", ":3001", "")
	for tick := time.Tick(time.Millisecond); !p.HasApplied(app); <-tick {
		must(t, ctx.Err())
	}
	check(t, "learned", p.tcpAddrs("web"), []string{":3001"})
	e := p.Explain(api.ExplainQuery{App: "web"})
	check(t, "explanation", []string{e.App, e.Node, e.Policy, e.Next.Kind}, []string{"web", "h1", balancer.PolicyRandom, api.PlacedNowhere})
}
