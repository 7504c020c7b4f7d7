package confine

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"
)

type testServer struct {
	*Tracker
	now      time.Time
	requests int
	host     string
}

func newTestServer(name string) *testServer {
	s := &testServer{Tracker: NewTracker(name, func() {}), now: time.Unix(1000, 0)}
	s.AddSlot("0")
	s.AddSlot("1")
	return s
}

// send starts a request of a new client, on a new worker.
func (s *testServer) send(line string) *Request {
	s.now, s.requests = s.now.Add(10*time.Millisecond), s.requests+1
	r := &Request{}
	r.Reset([]byte(line), netip.AddrFrom4([4]byte{10, 0, byte(s.requests >> 8), byte(s.requests)}))
	r.SetHost([]byte(s.host))
	s.Check(s.now)
	s.Classify(r)
	s.Start(r, fmt.Sprint(s.requests), s.now)
	return r
}

func (s *testServer) crash(r *Request, end End) {
	id := r.worker.id
	s.Finish(r, end, s.now)
	s.NoteCrash(id, "", 1, s.now)
}

func (s *testServer) expectProven(t *testing.T, want string) {
	t.Helper()
	var keys []string
	for _, r := range s.ListRecords(s.now) {
		if r.IsProven() {
			keys = append(keys, r.Key)
		}
	}
	if strings.Join(keys, ", ") != want {
		t.Errorf("%s confines %q, want %q", s.self, keys, want)
	}
}

func TestNarrowestCommonKeyIsConfined(t *testing.T) {
	for want, lines := range map[string][]string{
		"GET /a?(query 5ca2e8e5)": {"GET /a?secret", "GET /a?secret"},
		"GET /a/17":               {"GET /a/17?x", "GET /a/17?y"},
		"GET /a/:id":              {"GET /a/17", "GET /a/18"},
		"GET /api/users/*":        {"GET /api/users/ann", "GET /api/users/bob", "GET /api/users/eve"},
		"GET /a/__[2J":            {"GET /a/*\x1b[2J", "GET /a/*\x1b[2J"},
		"":                        {"GET /a/17", "POST /a/17", "GET /b/17"},
	} {
		for _, end := range []End{Lost, Answered} {
			s := newTestServer("a")
			s.Check(s.now)
			w := s.findWorker("other") // it has served a large site for long, so no leak ends the workers
			w.served, w.lastSign, s.routes.quick = 100_000, s.now, 100_000
			for _, line := range lines {
				s.crash(s.send(line), end)
			}
			s.expectProven(t, want)
		}
	}
}

func TestOneClientConvictsOnlyItself(t *testing.T) {
	s := newTestServer("a")
	for i := range 6 {
		s.requests = 98
		s.crash(s.send(fmt.Sprint("GET /a/", 10+i)), Lost)
	}
	s.expectProven(t, "GET /a/* from 10.0.0.99")
}

func TestOneTenantConvictsOnlyItself(t *testing.T) {
	for want, hosts := range map[string][]string{
		"GET /a at one.test": {"one.test", "ONE.test:8443", "one.test.", "one.test"},
		"GET /a":             {"one.test", "two.test", "three.test"},
	} {
		s := newTestServer("a")
		for _, s.host = range hosts {
			s.crash(s.send("GET /a"), Lost)
		}
		s.expectProven(t, want)
	}
}

func TestUploadIsBlamedOnlyOnceItsBodyHasCome(t *testing.T) {
	for want, hasEnded := range map[string]bool{"POST /a": true, "": false} {
		s := newTestServer("a")
		for range 4 {
			r := s.send("POST /a")
			id := r.worker.id
			r.IsUploading, s.now = true, s.now.Add(time.Second)
			s.Check(s.now)
			if hasEnded {
				s.EndUpload(r, id, s.now)
			}
			s.Finish(r, Lost, s.now)
			s.NoteCrash(id, "", 1, s.now)
		}
		s.expectProven(t, want)
	}
}

func TestWorkersThatEndTogetherCountOnce(t *testing.T) {
	s := newTestServer("a")
	for _, r := range []*Request{s.send("GET /a"), s.send("GET /a"), s.send("GET /a")} {
		s.crash(r, Lost)
	}
	s.expectProven(t, "")
}

func TestServersAddUpTheirEvidenceAndReleaseTogether(t *testing.T) {
	a, b := newTestServer("a"), newTestServer("b")
	b.now, b.requests = b.now.Add(-time.Hour), 1000
	a.crash(a.send("GET /a"), Lost)
	b.MergeReport("a", a.MakeReport(a.now), b.now)
	b.crash(b.send("GET /a"), Lost)
	stale := b.MakeReport(b.now)
	a.MergeReport("b", stale, a.now)
	a.expectProven(t, "GET /a")
	for range 200 {
		a.Finish(a.send("GET /a"), Answered, a.now)
	}
	a.MergeReport("b", stale, a.now)
	b.MergeReport("a", a.MakeReport(a.now), b.now)
	a.expectProven(t, "")
	b.expectProven(t, "")
}

func TestBlameEnds(t *testing.T) {
	for name, change := range map[string]func(*testServer){
		"release": func(s *testServer) { s.Configure(Settings{Release: 2}) },
		"off":     func(s *testServer) { s.Configure(Settings{Off: true}) },
		"time":    func(s *testServer) { s.now = s.now.Add(fatalTerm) },
	} {
		s := newTestServer(name)
		s.crash(s.send("GET /a"), Lost)
		s.crash(s.send("GET /a"), Lost)
		s.expectProven(t, "GET /a")
		change(s)
		s.expectProven(t, "")
	}
}

func TestPlanStaysWhileItsWorkersAreDownAndSkipsOlderServers(t *testing.T) {
	s := newTestServer("a")
	s.MergeReport("b", Report{Slots: 2}, s.now)
	servers := []Server{{Name: "a", Ready: 2}, {Name: "b"}, {Name: "old", Ready: 2}}
	total := s.Plan(servers)
	if fmt.Sprint(total, servers) != "6 [{old 2 0 0} {b 0 0 2} {a 2 0 0}]" {
		t.Error(total, servers)
	}
}

func TestOneIncidentDoesNotMakeALoadFatal(t *testing.T) {
	s := newTestServer("a")
	s.confineLoad(Record{Key: "GET /a", Harm: Slows, Limit: 2}, s.now)
	for _, want := range []Harm{Slows, Crashes} {
		s.crash(s.send("GET /a"), Lost)
		got := s.Classify(s.send("GET /a")).Harm
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestOneClientCannotHaveAWorkingURLConfinedForAll(t *testing.T) {
	s := newTestServer("a")
	for range 20 {
		s.Finish(s.send("POST /graphql/?batch=1"), Answered, s.now)
	}
	for range 5 {
		s.requests = 98
		s.crash(s.send("POST /graphql/?batch=1"), Lost)
	}
	s.expectProven(t, "POST /graphql/ from 10.0.0.99")
}

func TestCrashesOfACanaryLeaveTheStableSideAlone(t *testing.T) {
	s := newTestServer("a")
	s.Configure(Settings{Canary: " a "})
	s.crash(s.send("GET /a"), Lost)
	s.crash(s.send("GET /a"), Lost)
	for isStable, want := range map[bool]Harm{false: Crashes, true: ""} {
		r := s.send("GET /a")
		r.IsStable = isStable
		if s.Classify(r).Harm != want {
			t.Errorf("stable %v: want %q", isStable, want)
		}
	}
}

func TestSlotThatStaysDownLosesItsShare(t *testing.T) {
	s, all := newTestServer("a"), []string{"0", "1"}
	s.SetSlots(all, s.now)
	s.AddSlot("0")
	s.SetSlots(all, s.now.Add(time.Minute))
	if fmt.Sprint(s.ListSlots(1)) != "[0]" {
		t.Error(s.ListSlots(1))
	}
}

func TestTablesAreBounded(t *testing.T) {
	s := newTestServer("a")
	for i := range 600 {
		line := fmt.Sprintf("GET /%c%c/x", 'a'+i%26, 'a'+i/26)
		s.send(line)
		s.crash(s.send(line), Lost)
	}
	if len(s.routes.byName) > maxRoutes || len(s.records) > maxRecords || s.CountOverflows() == 0 {
		t.Errorf("%d routes, %d records, %d overflows", len(s.routes.byName), len(s.records), s.CountOverflows())
	}
}

func BenchmarkRequest(b *testing.B) {
	s, r, line := newTestServer("a"), &Request{}, []byte("GET /products/1234?ref=home")
	b.ReportAllocs()
	for b.Loop() {
		s.now = s.now.Add(50 * time.Microsecond)
		r.Reset(line, netip.IPv6Loopback())
		s.Check(s.now)
		s.Classify(r)
		s.Start(r, "shop/0#1", s.now)
		s.Finish(r, Answered, s.now)
	}
}
