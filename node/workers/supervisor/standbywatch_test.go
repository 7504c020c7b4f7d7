package supervisor

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"

	"meshnode/node/workers/supervisor/serves"
)

func TestFailoversAreAnnouncedKeptAndRouted(t *testing.T) {
	s := newIdleSupervisor(t)
	p := s.add("a")
	w := standbyWatcher{p, p.slot}
	var announced []string
	s.sup.o.Service.OnStandby = func(w Worker, reason string) { announced = append(announced, w.ID+":"+reason) }
	report := func(state serves.State, kept *serves.State) {
		t.Helper()
		w.reportFailover(state)
		w.saveState(state)
		w.setStandby(state.Standby)
		s.want("kept state", p.loadRecord().Serving, kept)
	}
	report(serves.State{Epoch: 1}, &serves.State{Epoch: 1})
	p.loadRecord().Ready = true
	report(serves.State{Epoch: 2}, &serves.State{Epoch: 2})
	report(serves.State{Standby: "replica"}, nil)
	report(serves.State{Standby: "down"}, nil)
	report(serves.State{Epoch: 3}, &serves.State{Epoch: 3})
	p.loadRecord().Retiring = true
	report(serves.State{Standby: "stops"}, nil)
	s.want("announced", announced, "[a0:replica a0:]")
	s.want("router", s.r.said(), "[route a0 unroute a0 route a0 unroute a0]")
}

func TestOptionsOfTheServesCheck(t *testing.T) {
	for _, c := range []struct {
		service   Service
		datagrams bool
		want      string // has a check, confirms, has an arbiter, is isolated before and after its stop
	}{
		{Service{URL: "u"}, false, "[true true false true true]"},
		{Service{URL: "u"}, true, "[true false false true true]"},
		{Service{Command: "true", OnePrimary: true}, false, "[true true true true true]"},
		{Service{Database: "redis-primary"}, false, "[false true false false true]"},
		{Service{Connect: "c"}, false, "[true false false false false]"},
	} {
		s := newIdleSupervisor(t)
		p, arbiter, reset := s.add("a"), false, ""
		p.spec.Health = Health{Interval: time.Second, Timeout: 7 * time.Second, Fall: 4, Rise: 9, Service: c.service}
		p.spec.Datagrams, p.spec.Command = c.datagrams, []string{"true"}
		s.sup.o.Others = func(Worker) Others { return Others{Routed: true} }
		s.sup.o.Service = ServiceHooks{Isolated: func(app string) bool { return app == "a" }, OnReset: func(w Worker) { reset = w.ID },
			Arbiter: func(Worker) serves.Arbiter { arbiter = true; return nil }}
		o := standbyWatcher{p, p.slot}.buildOptions()
		before := o.Isolated != nil && o.Isolated()
		p.loadRecord().StopSent = true
		s.want("options", []bool{o.Check != nil, o.Confirm != nil, arbiter, before, o.Isolated != nil && o.Isolated()}, c.want)
		o.OnReset()
		s.want("timeout, fall, other serves, reset", []any{o.Timeout, o.Fall, o.OtherServes(), reset}, "[7s 4 false a0]")
	}
}

func TestChecksAskWhatTheSpecSays(t *testing.T) {
	requests := make(chan string, 8)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests <- r.Host + r.URL.Path
		w.Header().Set("Location", "/400")
		w.WriteHeader(map[string]int{"/302": 302, "/400": 400, "/": 200}[r.URL.Path])
	}))
	defer server.Close()
	s := newIdleSupervisor(t)
	p := s.add("a")
	p.Addr = server.Listener.Addr().String()
	p.spec.Port = int(netip.MustParseAddrPort(p.Addr).Port())
	for _, port := range []string{"$PORT", "${PORT}"} {
		p.spec.Health.Service.URL = "http://127.0.0.1:" + port + "/"
		if err := (standbyWatcher{p, p.slot}).buildOptions().Check(t.Context()); err != nil {
			t.Fatal(err)
		}
		s.want("serves check", <-requests, p.Addr+"/")
	}
	p.spec.Health = Health{Path: "/302", Timeout: limit}
	if err := (healthCheck{p}).check(); err != nil {
		t.Fatalf("a redirect failed the check: %v", err)
	}
	s.want("health check", <-requests, "localhost/302")
	p.spec.Health = Health{Host: "example.test", Path: "/400", Timeout: limit}
	s.want("error", (healthCheck{p}).check(), "GET /400 is answered with 400 Bad Request")
	s.want("health check", <-requests, "example.test/400")
	p.spec.Health.TCP = true
	s.want("TCP check and its port afterwards", []any{(healthCheck{p}).check(), p.Checks.Port.Load()}, "[<nil> 0]")
}
