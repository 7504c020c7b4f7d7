package monitor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"meshnode/balancer/stats"
	"meshnode/node/portable/api"
	"meshnode/node/portable/api/findings"
)

// trafficOf returns 30 seconds of traffic in which every request took the same time.
func trafficOf(served, failed int, latency time.Duration) api.LocalTraffic {
	var counter stats.Counter
	for range served {
		counter.Count(200, 0, latency, 0)
	}
	for range failed {
		counter.Count(500, 0, latency, 0)
	}
	return api.LocalTraffic{Recent: counter.TakeRecent(), Seconds: 30}
}

func slowTraffic(requests int, latency time.Duration, cause api.SlowCause) api.LocalTraffic {
	t := trafficOf(requests, 0, latency)
	t.Slow = &api.Slowness{Episode: api.Episode{Age: time.Minute, Affected: uint64(requests), Share: 1},
		Median: latency, Usual: 10 * time.Millisecond, Cause: cause}
	return t
}

func failingTraffic(served, failed int, cause string) api.LocalTraffic {
	t := trafficOf(served, failed, time.Millisecond)
	share := float64(failed) / float64(served+failed)
	t.Failing = &api.Failures{Episode: api.Episode{Age: time.Minute, Affected: uint64(failed), Share: share}, Cause: cause}
	return t
}

// serversWith returns the reports of servers h1, h2, ... with the given traffic for the app shop.
func serversWith(traffic ...api.LocalTraffic) map[string]api.LocalStatus {
	servers := make(map[string]api.LocalStatus)
	for i, t := range traffic {
		servers[fmt.Sprint("h", i+1)] = api.LocalStatus{Traffic: map[string]api.LocalTraffic{"shop": t}}
	}
	return servers
}

// expectProblem checks that there is no finding if want is empty, else one that ends with want.
func expectProblem(t *testing.T, servers map[string]api.LocalStatus, want string, critical bool) {
	t.Helper()
	got := FindProblems(servers, api.AppStatus{App: "shop", Ready: 1}, time.Now())
	if want == "" && len(got) == 0 {
		return
	}
	if want == "" ||
		len(got) != 1 ||
		!strings.HasSuffix(got[0].What, want) ||
		(got[0].Severity == api.SeverityCritical) != critical {
		t.Errorf("got %+v\nwant %q, critical: %t", got, want, critical)
	}
}

func TestSlownessIsOneFindingForTheCluster(t *testing.T) {
	const slow, usual = 200 * time.Millisecond, "its p50 is usually 10 ms"
	database := api.SlowCause{Kind: api.CauseDependency, Address: "10.0.0.9:5432", Delay: slow}
	service := api.SlowCause{Kind: api.CauseDependency, Address: "127.0.0.1:5432", Service: "db", Delay: slow}
	cpu, fast := api.SlowCause{Kind: api.CauseCPU}, trafficOf(100, 0, 10*time.Millisecond)
	slowBy := func(cause api.SlowCause) api.LocalTraffic { return slowTraffic(100, slow, cause) }
	for name, c := range map[string]struct {
		servers  map[string]api.LocalStatus
		want     string
		critical bool
	}{
		"all is well":              {servers: serversWith(fast, fast)},
		"a server with few":        {servers: serversWith(fast, slowTraffic(5, slow, cpu))},
		"two thirds name a cause":  {servers: serversWith(slowBy(cpu), slowBy(cpu), slowBy(database)), want: "its workers are CPU-bound"},
		"the servers disagree":     {servers: serversWith(slowBy(cpu), slowBy(database)), want: usual},
		"on the address":           {servers: serversWith(slowBy(service), slowBy(database)), want: usual},
		"one knows the cause":      {servers: serversWith(slowBy(api.SlowCause{}), slowBy(cpu)), want: "its workers are CPU-bound"},
		"seconds for most clients": {servers: serversWith(slowTraffic(100, 2*time.Second, api.SlowCause{})), want: usual, critical: true},
		"all its callers hang":     {servers: serversWith(slowTraffic(0, 5*time.Second, api.SlowCause{})), want: usual, critical: true},
		"a known port": {servers: serversWith(slowBy(database)),
			want: "wait for 10.0.0.9:5432 (PostgreSQL), which responds after about 200 ms"},
		"a service": {servers: serversWith(slowBy(service)),
			want: "wait for the service db at 127.0.0.1:5432, which responds after about 200 ms"},
		"one server of two": {servers: serversWith(fast, slowBy(api.SlowCause{})),
			want: "shop is slow for clients of h2: 50 % of its requests take about 200 ms, and " + usual},
		"a server without a verdict": {servers: serversWith(trafficOf(4, 0, slow), slowBy(api.SlowCause{})),
			want: "shop is slow: 100 % of its requests take about 200 ms, and " + usual},
	} {
		t.Run(name, func(t *testing.T) { expectProblem(t, c.servers, c.want, c.critical) })
	}
}

func TestRecoveringAppNamesNoDelay(t *testing.T) {
	database := api.SlowCause{Kind: api.CauseDependency, Address: "10.0.0.9:80", Delay: time.Minute}
	first, second := slowTraffic(100, 500*time.Millisecond, database), slowTraffic(100, 500*time.Millisecond, database)
	first.Slow.Recovering = true
	expectProblem(t, serversWith(first, second), "10.0.0.9:80, which has not responded for 30 s", false)
	second.Slow.Recovering = true
	expectProblem(t, serversWith(first, second, trafficOf(200, 0, time.Millisecond)), "shop is slow, but recovering: 50 % of its requests "+
		"take about 500 ms, and its p50 is usually 10 ms; its workers wait for 10.0.0.9:80", false)
}

func TestHungWorkerNamesTheDependencyOfItsApp(t *testing.T) {
	for cause, want := range map[api.SlowCause]string{
		{Kind: api.CauseDependency, Address: "10.0.0.9:80"}: "; the app's workers wait for 10.0.0.9:80",
		{Kind: api.CauseCPU}: "",
	} {
		found := []api.Warning{{Code: findings.WorkerHung.Code, App: "shop"}, {Code: findings.WorkerHung.Code, App: "other"},
			{Code: "crash_loop", App: "shop"}}
		found = findings.Explain(found, FindClues(serversWith(slowTraffic(100, 5*time.Second, cause))))
		if found[0].What != want || found[1].What != "" || found[2].What != "" {
			t.Errorf("%s: %+v", cause.Kind, found)
		}
	}
}

func TestAppThatHasNeverRespondedHasNoUsualTime(t *testing.T) {
	traffic := slowTraffic(0, 8*time.Second, api.SlowCause{})
	traffic.Slow.Usual = 0
	expectProblem(t, serversWith(traffic), "take more than 4 s, and it has not responded to any of them", true)
}

func TestFindingHasItsStartAndItsRequests(t *testing.T) {
	first, second := slowTraffic(100, time.Second, api.SlowCause{}), slowTraffic(50, time.Second, api.SlowCause{})
	first.Slow.Age = 5 * time.Minute
	servers, now := serversWith(first, second), time.Now()
	got := FindProblems(servers, api.AppStatus{App: "shop", Ready: 1}, now)
	if len(got) != 1 ||
		got[0].Code != api.FindingSlow ||
		got[0].Requests != 150 ||
		now.Sub(got[0].Since) != 5*time.Minute {
		t.Errorf("%+v", got)
	}
	if got := FindProblems(servers, api.AppStatus{App: "shop"}, now); len(got) != 0 {
		t.Errorf("an app without workers is called slow: %+v", got)
	}
}

func TestFailuresAreOneFindingForTheCluster(t *testing.T) {
	few := func(failedSteps uint8) api.LocalTraffic {
		traffic := trafficOf(8, 2, time.Millisecond)
		traffic.FailedSteps = failedSteps
		return traffic
	}
	for name, c := range map[string]struct {
		servers  map[string]api.LocalStatus
		want     string
		critical bool
	}{
		"a small share of all": {servers: serversWith(trafficOf(1000, 0, time.Millisecond), failingTraffic(4, 6, ""))},
		"a burst":              {servers: serversWith(few(0b1), few(0b1), few(0b10))},
		"a few on each server": {servers: serversWith(few(0b1), few(0b10), few(0b100)), want: "20 % of its requests get a 5xx status"},
		"one server of two": {servers: serversWith(trafficOf(100, 0, time.Millisecond), failingTraffic(80, 20, "")),
			want: "shop fails for clients of h2: 10 % of its requests get a 5xx status"},
		"from meshnode": {servers: serversWith(failingTraffic(10, 90, "no_worker")), want: "with the cause no_worker", critical: true},
	} {
		t.Run(name, func(t *testing.T) { expectProblem(t, c.servers, c.want, c.critical) })
	}
}

func TestSummaryAddsTheServers(t *testing.T) {
	first, second := trafficOf(57, 3, 10*time.Millisecond), trafficOf(30, 0, time.Second)
	first.Causes, second.Causes = map[string]uint64{"no_worker": 2}, map[string]uint64{"no_worker": 1}
	servers := serversWith(first, second)
	got := Summarize(servers, "shop")
	if got.Total != 90 ||
		got.Failed != 3 ||
		got.PerSecond != 3 ||
		got.Causes["no_worker"] != 3 ||
		got.P50 > 0.02 ||
		got.P99 < 0.7 {
		t.Errorf("%+v", got)
	}
	if got := Summarize(servers, "other"); got != nil {
		t.Errorf("an app without requests has %+v", got)
	}
}
