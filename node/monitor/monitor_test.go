package monitor

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"meshnode/balancer/stats"
	"meshnode/balancer/tcp/sockdiag"
	"meshnode/node/portable/api"
	"meshnode/store/spec"
)

func TestOnlyLastingFailuresCount(t *testing.T) {
	// A digit is the number of failures in one step (sampling interval) of 20 requests. # marks a step after which the app counts as
	// failing.
	for failures, want := range map[string]string{
		"0900000000": "..........",
		"0990000000": "..........",
		"0333300000": "...####...",
		"1010101010": "..........",
		"2222211111": "..########",
	} {
		a, got := &appState{counter: new(stats.Counter)}, ""
		var steps []stats.Requests
		for _, digit := range failures {
			failed := int(digit - '0')
			steps = slices.Insert(steps, 0, trafficOf(20-failed, failed, time.Millisecond).Recent)
			if a.checkFailures(steps, false); a.failing != nil {
				got += "#"
			} else {
				got += "."
			}
		}
		if got != want {
			t.Errorf("%s: %s, want %s", failures, got, want)
		}
	}
}

func TestCauseNeedsConfirmation(t *testing.T) {
	var a appState
	for i, c := range []struct{ found, want string }{
		{api.CauseNeighbours, ""}, {"", ""}, {api.CauseNeighbours, ""}, {api.CauseNeighbours, api.CauseNeighbours},
		{api.CauseCPU, api.CauseCPU}, {"", api.CauseCPU}, {api.CauseCPU, api.CauseCPU}, {"", api.CauseCPU},
		{"", api.CauseCPU}, {"", ""},
	} {
		if a.updateCause(api.SlowCause{Kind: c.found}); a.cause.Kind != c.want {
			t.Errorf("after diagnosis %d, the cause is %q, want %q", i, a.cause.Kind, c.want)
		}
	}
}

func TestBackgroundLeavesOutTheSlowTime(t *testing.T) {
	queue, database := netip.MustParseAddrPort("10.0.0.8:6379"), netip.MustParseAddrPort("10.0.0.9:5432")
	var b waitBaseline
	for range 2 * maxBaselineSamples {
		b.add([]sockdiag.Outgoing{{Remote: queue, SinceSent: time.Second}})
	}
	for range suspectSamples {
		b.add([]sockdiag.Outgoing{{Remote: queue, SinceSent: time.Second}, {Remote: database, SinceSent: time.Second}})
	}
	b.pauseSampling(time.Now())
	b.pauseSampling(time.Now())
	if len(b.samples) != maxBaselineSamples-suspectSamples {
		t.Errorf("%d samples are left", len(b.samples))
	}
	if usual, slow := b.meanWaiting(queue, time.Minute), b.meanWaiting(database, time.Minute); usual != 1 || slow != 0 {
		t.Errorf("%v wait for the queue and %v for the database, want 1 and 0", usual, slow)
	}
	if got := b.meanWaiting(queue, time.Millisecond); got != 0 {
		t.Errorf("%v of the waits are shorter than a millisecond", got)
	}
}

// A long poll that is renewed and acknowledged in the tick in which it ended counts as waiting in an inspection, so the background samples
// must count it too.
func TestBackgroundSeesALongPoll(t *testing.T) {
	const age, samples = 200 * time.Millisecond, 10
	poll := sockdiag.Outgoing{Remote: netip.MustParseAddrPort("10.0.0.8:80"), SinceSent: age, SinceReceived: age, SinceAck: age}
	var b waitBaseline
	for range samples {
		poll.Sent, poll.Received, poll.BareAcks = poll.Sent+10, poll.Received+10, poll.BareAcks+10
		b.recordSample([]sockdiag.Outgoing{poll})
	}
	if got, want := b.meanWaiting(poll.Remote, time.Second), float64(samples-1)/samples; got != want {
		t.Errorf("%v connections wait, want %v", got, want)
	}
}

func TestServiceOfAnAddress(t *testing.T) {
	listeners := []api.Listener{{App: "db", Addr: "127.0.0.1:5432"}, {App: "cache", Addr: "0.0.0.0:6379"}}
	services := map[string]string{"127.0.0.1:5432": "db", "127.0.0.1:6379": "cache", "10.0.0.9:6379": "", "127.0.0.2:5432": ""}
	for address, want := range services {
		if got := findListeningApp(listeners, netip.MustParseAddrPort(address)); got != want {
			t.Errorf("%s: %q, want %q", address, got, want)
		}
	}
}

// playSteps replays one step of 20 requests per character: a digit is the number of failures, n means no worker, and s a stopped app.
func playSteps(script string) (a *appState, everFailed bool) {
	a = &appState{counter: new(stats.Counter)}
	var steps []stats.Requests
	for _, step := range script {
		failed := min(int(step-'0'), 20)
		for i := 0; step > '9' && i < failed; i++ {
			a.counter.CountCause("no_worker")
		}
		steps = slices.Insert(steps, 0, trafficOf(20-failed, failed, time.Millisecond).Recent)
		a.checkFailures(steps, step == 's')
		everFailed = everFailed || a.failing != nil
	}
	return a, everFailed
}

func TestMaintenanceIsNoFailure(t *testing.T) {
	if _, failed := playSteps("00ssssssn0000"); failed {
		t.Error("the responses of a stopped site count")
	}
	if a, _ := playSteps("00ssssssnnnn"); a.failing == nil {
		t.Error("a site that does not come back is missed")
	}
}

func TestCauseOfFailuresIsRecent(t *testing.T) {
	for script, want := range map[string]string{"1nnnn10101010109999": "", "1010nnn": "no_worker"} {
		if a, _ := playSteps(script); a.failing == nil || a.failing.Cause != want {
			t.Errorf("%s: %+v", script, a.failing)
		}
	}
}

func TestHangEndsWithItsWorker(t *testing.T) {
	a := new(appState)
	var steps []stats.Requests
	play := func(count, pid int, step stats.Requests) (slow bool) {
		for range count {
			steps = slices.Insert(steps, 0, step)
			a.trackWorkers(spec.App{}, []int{pid})
			a.detector.Evaluate(steps, true)
		}
		return a.detector.SlowSteps() > 0
	}
	play(20, 1, trafficOf(100, 0, 10*time.Millisecond).Recent)
	play(1, 1, stats.Requests{Overdue: 20})
	if !play(30, 1, stats.Requests{}) || play(3, 2, stats.Requests{}) {
		t.Error("the app is to be slow until its worker is replaced")
	}
}

func TestCallersThatHangFromTheStart(t *testing.T) {
	var site, grpc spec.App
	site.Web.Hosts = []string{"shop.test"}
	grpc.Web.Protocol = spec.ProtocolGRPC
	for name, c := range map[string]struct {
		app          spec.App
		replacedAt   int // the step in which one of two workers is replaced
		wantAffected uint64
	}{
		"an app":                     {replacedAt: 99, wantAffected: 200},
		"an app that loses a worker": {replacedAt: 15},
		"a site that loses a worker": {app: site, replacedAt: 15, wantAffected: 200},
		"watches of gRPC":            {app: grpc, replacedAt: 99},
	} {
		a, steps := &appState{}, []stats.Requests{{Overdue: 200}}
		for step := range 20 {
			a.trackWorkers(c.app, []int{1, 2 + step/c.replacedAt})
			a.checkLatency(steps)
			steps = slices.Insert(steps, 0, stats.Requests{})
		}
		if slow := a.detector.SlowSteps() > 0; slow != (c.wantAffected > 0) || a.affected != c.wantAffected {
			t.Errorf("%s: slow: %v, with %d requests", name, slow, a.affected)
		}
	}
}

func TestOnlyQuickRequestsShowARecovery(t *testing.T) {
	a := new(appState)
	var steps []stats.Requests
	play := func(count, requests int, latency time.Duration) (recovering bool) {
		for range count {
			steps = slices.Insert(steps, 0, trafficOf(requests, 0, latency).Recent)
			a.checkLatency(steps)
		}
		return a.detector.SlowSteps() > 0 && a.recovering
	}
	play(20, 100, 10*time.Millisecond)
	if slow, empty, quick := play(4, 100, time.Second), play(1, 0, 0), play(1, 100, 10*time.Millisecond); slow || empty || !quick {
		t.Errorf("recovering after slow requests: %t; after none: %t; after quick ones: %t", slow, empty, quick)
	}
}
