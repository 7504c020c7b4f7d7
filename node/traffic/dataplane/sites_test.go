package dataplane

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"meshnode/balancer/tcp"
	"meshnode/balancer/web"
	"meshnode/node/portable/api"
	"meshnode/node/traffic/dataplane/files"
	"meshnode/node/traffic/dataplane/rules"
	"meshnode/node/workers/supervisor"
	"meshnode/store/fsm"
	"meshnode/store/spec"
)

// get sends a request to the sites' HTTP port and returns the status, the X-Site and Location headers, and the body.
func (p *testPlane) get(host, path string) string {
	p.t.Helper()
	r, err := http.NewRequestWithContext(p.t.Context(), http.MethodGet, "http://"+p.http.String()+path, nil)
	must(p.t, err)
	r.Host = host
	resp, err := (&http.Transport{DisableKeepAlives: true, ResponseHeaderTimeout: time.Minute}).RoundTrip(r)
	must(p.t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	must(p.t, err)
	return fmt.Sprint(resp.StatusCode, " ", resp.Header.Get("X-Site"), resp.Header.Get("Location"), " ", string(body))
}

func testSiteServesByItsRules(t *testing.T, p *testPlane) {
	root := t.TempDir()
	for _, name := range []string{"file.txt", "denied.html", "closed.html"} {
		must(t, os.WriteFile(filepath.Join(root, name), []byte("text of "+name), 0o600))
	}
	echo := func(name string) netip.AddrPort {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = fmt.Fprint(w, name, " ", r.URL.Path, " ", r.Header.Get("X-In"))
		}))
		t.Cleanup(s.Close)
		return netip.MustParseAddrPort(s.Listener.Addr().String())
	}
	app := p.put(siteApp("web", spec.Web{Hosts: []string{"a.test"}, TLS: spec.TLSOff, Root: root,
		Edge:      spec.Edge{MaintenancePage: filepath.Join(root, "closed.html"), AccessLog: true},
		Redirects: []spec.Redirect{{From: "/old", To: "https://b.test/new", Code: 308}},
		Rules: spec.Rules{Headers: []string{"X-Site: yes"}, RequestHeaders: []string{"X-In: added"},
			ErrorPages: map[string]string{"403": filepath.Join(root, "denied.html")}},
		Locations: map[string]spec.Location{
			"/api":     {Rules: spec.Rules{StripPath: true}, Port: int(echo("second").Port())},
			"/denied":  {Rules: spec.Rules{Deny: []string{"127.0.0.1"}}},
			"/allowed": {Rules: spec.Rules{Allow: []string{"127.0.0.0/8"}}},
			"/limited": {RateLimit: spec.Rate{Requests: 1, Seconds: 3600}},
			"*.bak":    {Rules: spec.Rules{Deny: []string{"all"}}},
		}}))
	check(t, "follows before", p.HasApplied(app), false)
	p.requests.rebuildRoutes()
	check(t, "follows after", p.HasApplied(app), true)
	p.routes.Route(supervisor.Worker{ID: "web/0#1", App: "web", Mode: supervisor.ModePort, Serves: true, Addr: echo("first").String()})
	want := func(path, prefix string) {
		t.Helper()
		if got := p.get("a.test", path); !strings.HasPrefix(got, prefix) {
			t.Errorf("%s: got %q, want it to begin with %q", path, got, prefix)
		}
	}
	want("/x", "200 yes first /x added")
	want("/file.txt", "200 yes text of file.txt")
	want("/api/x", "200 yes second /x added")
	want("/allowed", "200 yes first")
	want("/denied", "403 yes text of denied.html")
	want("/x.bak", "403")
	want("/allowed/x.bak", "403")
	want("/old", "308 yeshttps://b.test/new")
	want("/limited", "200")
	p.requests.rebuildRoutes()
	want("/limited", "429")
	want("/x", "200")
	check(t, "open access logs", len(p.requests.sites.accessLogs), 1)
	app.Stopped, app.Web.AccessLog = true, false
	p.put(app)
	p.requests.rebuildRoutes()
	want("/x", "503")
	check(t, "access logs once it is off", len(p.requests.sites.accessLogs), 0)
	p.apply(fsm.Command{Delete: &fsm.Delete{Name: "web", PrevModified: fsm.Any}})
	p.requests.rebuildRoutes()
	check(t, "files and canaries left", len(p.requests.sites.files)+len(p.requests.sites.rollouts.byApp), 0)
	check(t, "ports left beside the one for TLS", p.openPorts(""), 1)
}

func testSiteCarriesTheAppsSettings(t *testing.T, p *testPlane) {
	app := siteApp("web", spec.Web{Hosts: []string{"a.test"}, Sticky: spec.StickyCookie, MaxBody: 7, Protocol: spec.ProtocolGRPC,
		Edge: spec.Edge{Compress: true, ResponseTimeout: 3, ClientCA: "ca"}})
	app.Stopped, app.Process.SendProxy = true, spec.SendProxyV1
	app.Clients = spec.Clients{PerClient: 1, TrustedProxies: []string{"10.0.0.0/8"}}
	s := p.requests.buildSite(app, rules.Part{Web: app.Web}, siteFiles{})
	check(t, "has hooks", s.AcquireConn != nil && s.OnResponse != nil && s.Picker == p.Balancer.Picker("web"), true)
	s.AcquireConn, s.OnResponse, s.ReleaseOf, s.Picker, s.AwaitsCertificate = nil, nil, nil, nil, nil
	check(t, "site", *s, web.Site{App: "web", Secure: true, Cookie: true, MaxBody: 7, Policy: web.Policy{Compress: true,
		ResponseTimeout: 3 * time.Second, Stopped: true, ClientCAs: "ca", Protocol: web.GRPC, ProxyProtocol: true,
		Trusted: []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}}})
	check(t, "gRPC at another port", p.requests.buildSite(app, rules.Part{Web: app.Web, Port: 1}, siteFiles{}).Protocol == web.GRPC, false)
	check(t, "default patience", responseTimeout(spec.Web{}), spec.DefaultResponseSeconds*time.Second)
	check(t, "patience with gRPC", responseTimeout(spec.Web{Protocol: spec.ProtocolGRPC}), 0)
	check(t, "unlimited patience", responseTimeout(spec.Web{Edge: spec.Edge{ResponseTimeout: -1}}), 0)
	guard := func(hash string) *web.BasicAuth {
		p.requests.sites.basicAuth.nextGeneration()
		return p.requests.buildRules(app, rules.Part{Web: spec.Web{Rules: spec.Rules{Users: map[string]string{"ann": hash}}}},
			siteFiles{}).Auth
	}
	before := guard("a")
	check(t, "the guard lasts until a password changes", before != nil && guard("a") == before && guard("b") != before, true)
}

func testPassthroughHostsAndOwnPorts(t *testing.T, p *testPlane) {
	p.put(siteApp("through", spec.Web{Hosts: []string{"a.test", "*.b.test"}, TLS: spec.TLSPassthrough}))
	p.put(siteApp("own", spec.Web{Protocol: spec.ProtocolHTTP}))
	p.requests.rebuildRoutes()
	port := int(p.https.Port())
	for host, want := range map[string]int{"a.test": port, "x.b.test": port, "certified.test": port, "b.test": 0, "x.y.b.test": 0} {
		check(t, "TLS port of "+host, p.requests.httpsPort(host), want)
	}
	for app, want := range map[string]bool{"": true, "own": true, "through": false, "unknown": false} {
		check(t, "reads requests of "+app, p.requests.Handles(app, ""), want)
	}
	p.cluster.Draining.Store(true)
	p.requests.rebuildRoutes()
	check(t, "ports while draining", p.openPorts(""), 0)
}

// The sites' ports must expect PROXY headers from the moment they open: after an upgrade clients are already waiting, and an app's first
// listener can open the ports before the apps' settings are applied.
func testSitePortsOpenWithTheirGate(t *testing.T, p *testPlane) {
	app := siteApp("web", spec.Web{Hosts: []string{"a.test"}, TLS: spec.TLSOff})
	app.Clients.ProxyProtocol = []string{spec.AllAddresses}
	p.put(app)
	p.Proxy.Listeners.Unlisten("", keyHTTP)
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	must(t, err)
	defer ln.Close()
	c, err := new(net.Dialer).DialContext(t.Context(), "tcp", ln.Addr().String())
	must(t, err)
	defer c.Close()
	must(t, c.SetDeadline(time.Now().Add(time.Minute)))
	_, err = io.WriteString(c, "PROXY TCP4 192.0.2.1 192.0.2.2 1000 80\r\nGET / HTTP/1.1\r\nHost: other.test\r\n\r\n")
	must(t, err)
	raw, err := ln.SyscallConn()
	must(t, err)
	must(t, raw.Control(func(fd uintptr) { p.kept.fd, err = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) }))
	must(t, err)
	var status string
	p.kept.opened = func() { status, _ = bufio.NewReader(c).ReadString('\n') } // runs as soon as the port opens
	p.routes.learns("web")
	check(t, "answer behind a PROXY header", status, "HTTP/1.1 404 Not Found\r\n")
}

func testClosedSitePortWarns(t *testing.T, p *testPlane) {
	p.put(siteApp("web", spec.Web{Paths: []string{"/"}}))
	p.requests.rebuildRoutes()
	p.put(spec.App{Name: "plain", Mode: spec.ModeCluster})
	check(t, "warnings at first", len(p.requests.portWarnings()), 0)
	for _, tc := range []struct {
		port   int
		remedy string
	}{{takenPort(t), "end the program"}, {p.reserve("plain", "key").Port, "give plain another port"}} {
		p.apply(fsm.Command{Set: &fsm.Set{Values: map[string]string{spec.SettingHTTPPort: fmt.Sprint(tc.port)}}})
		p.requests.rebuildRoutes()
		w := p.requests.portWarnings()
		if len(w) != 1 ||
			!w[0].Sites ||
			!strings.Contains(w[0].What, fmt.Sprint(tc.port)) ||
			!strings.HasPrefix(w[0].Remedy, tc.remedy) {
			t.Errorf("got %+v, want one warning about port %d with remedy %q", w, tc.port, tc.remedy)
		}
	}
	check(t, "remedy names setcap", strings.Contains(newPortWarning("h1", sitePort{err: syscall.EACCES}).Remedy, "setcap"), true)
}

func TestCanaryCountsAnswersByRelease(t *testing.T) {
	q := &httpProxy{routes: newRoutes(&Plane{}, Options{}, nil, forgetful{})}
	p, record, c := &Plane{requests: q}, q.newResponseRecorder("web"), &spec.Cluster{}
	q.routes.takes = map[string]supervisor.Worker{"old": {Release: 1}, "new": {Release: 2}}
	record("old", 500)
	app := spec.App{Name: "web", Standing: spec.Standing{Created: 7, Release: 2}}
	app.Rollout = spec.Rollout{Stable: 1, Share: 10, Nodes: []string{"h1"}}
	q.sites.rollouts.updateSite(c, app, q.store)
	record("old", 499)
	record("new", 200)
	record("new", 500)
	record("unknown", 500)
	q.sites.rollouts.updateSite(c, app, q.store)
	check(t, "answers", p.RolloutResponses()["web"], map[uint64]api.Answers{1: {Requests: 1}, 2: {Requests: 2, Failed: 1}})
	canary := q.sites.rollouts.ensureSite("web").canary.Load()
	check(t, "canary", *canary, web.Canary{ID: "7/2", Cookie: canary.Cookie, Share: 10, Nodes: []string{"h1"}})
	for _, counter := range []*uint64{&app.Release, &app.Created} {
		record("new", 200)
		*counter++
		q.sites.rollouts.updateSite(c, app, q.store)
		check(t, "answers in the next canary", len(p.RolloutResponses()["web"]), 0)
	}
	app.Name = "other"
	check(t, "another app has the same cookie", newCanary(c, app).Cookie == canary.Cookie, false)
	q.sites.rollouts.updateSite(c, spec.App{Name: "web"}, q.store)
	check(t, "over with the rollout", len(p.RolloutResponses()) == 0 && q.sites.rollouts.ensureSite("web").canary.Load() == nil, true)
}

func TestHandshakesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g handshakeGroup
		g.init()
		finish := make(chan struct{})
		for i := range maxHandshakes + 1 {
			check(t, "started", g.tryGo(netip.Addr{}, func(context.Context) { <-finish }), i < maxHandshakes)
		}
		close(finish)
		synctest.Wait()
		check(t, "started once there is room", g.tryGo(netip.Addr{}, func(context.Context) { <-g.ctx.Done() }), true)
		begun := time.Now()
		g.awaitClassified()
		g.unclassified.Add(1)
		g.awaitClassified()
		check(t, "wait for a silent client", time.Since(begun), time.Second)
		g.cancelAndWait()
		check(t, "started after the end", g.tryGo(netip.Addr{}, func(context.Context) {}), false)
	})
}

func testWorkerThatSpeaksTLSIsWarnedOf(t *testing.T, p *testPlane) {
	p.put(siteApp("web", spec.Web{Paths: []string{"/"}}))
	p.routes.Route(supervisor.Worker{ID: "web/0#1", App: "web"})
	q := upstreamDialer{p.requests}
	check(t, "an unknown worker speaks TLS", q.speaksTLS(web.Endpoint{App: "web", Worker: "unknown"}), false)
	q.sites.tlsProbes.byID = map[string]bool{"web/0#1": false}
	check(t, "warnings about a plain worker", len(q.unreached(api.Scope{}, time.Now())), 0)
	q.sites.tlsProbes.byID = map[string]bool{"web/0#1": true, "ended": true}
	q.silent(web.Endpoint{App: "web", Worker: "web/0#1"})
	check(t, "workers remembered", q.sites.tlsProbes.byID, map[string]bool{"web/0#1": true})
	if w := q.unreached(api.Scope{}, time.Now()); len(w) != 1 || !strings.HasSuffix(w[0].What, "web/0 on h1: it speaks TLS itself") {
		t.Errorf("got %+v, want a warning about web/0", w)
	}
}

// testAssets has one file, /old.js of the app web.
type testAssets struct{ files.Assets }

func (a testAssets) MayServe(app, _ string, path []byte) bool { return a.Find(app, "", string(path)) }
func (testAssets) Find(app, _, path string) bool              { return app == "web" && path == "/old.js" }

func (testAssets) ListNeighbours(string, string) ([]string, bool) { return nil, true }

func TestFileSourceWithAssetsOnly(t *testing.T) {
	f := newFileSource(files.Source{App: "web", Assets: testAssets{}}, nil, nil)
	for path, want := range map[string]web.Presence{"/old.js": web.MaybeAsset, "/other.js": web.Absent} {
		check(t, "look for "+path, f.Lookup([]byte(path)), want)
		check(t, "find "+path, f.Find(path).Exists, want == web.MaybeAsset)
	}
	check(t, "has pages", f.HasPages(), false)
}

func testSiteFilesLastUntilTheirPathChanges(t *testing.T, p *testPlane) {
	app := siteApp("web", spec.Web{Root: t.TempDir(), Edge: spec.Edge{MaintenancePage: filepath.Join(t.TempDir(), "a")}})
	for name, change := range map[string]func(){"": func() {}, "root": func() { app.Web.Root += "/b" },
		"page": func() { app.Web.MaintenancePage += "b" }} {
		before := p.requests.loadFiles("web", app)
		change()
		check(t, "the same after a change of "+name, before.isEqual(p.requests.loadFiles("web", app)), name == "")
	}
}

func testFailedHandshakeGivesBackItsPlace(t *testing.T, p *testPlane) {
	p.requests.tls.Handshake = func(context.Context, *net.TCPConn) (net.Conn, error) { return nil, io.EOF }
	for _, refused := range []bool{false, true} {
		fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
		must(t, err)
		closed := 0
		p.requests.Serve(tcp.HTTPClient{Key: keyHTTPS, FD: fd, OnClose: func() { closed++ }, OnMoved: func(int) {}})
		p.requests.handshakes.cancelAndWait() // waits for the handshake, and refuses the next client
		check(t, fmt.Sprint("ends and unsorted, refused ", refused), [2]int{closed, int(p.requests.handshakes.unclassified.Load())},
			[2]int{1, 0})
	}
}
