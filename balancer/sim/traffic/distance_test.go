package traffic

import (
	"math/rand/v2"
	"testing"
	"time"
)

var farApart = [Servers]time.Duration{0, 30 * ms, 140 * ms}

func simulateSite(run Run, rate float64, newRequest func(time.Duration, *rand.Rand) Request) summary {
	s := Scenario{Timeout: 5 * time.Second, rate: flatRate(rate), newRequest: newRequest}
	run.Length = 30 * time.Second
	return summarize(run, func(run Run) (*Result, int) { return RunMeshnode(s, run) })
}

func TestDistantServersDoNotSlowASiteWithTime(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		rate       float64
		newRequest func(time.Duration, *rand.Rand) Request
	}{
		"computing at 50 % load":  {50, cpuBound},
		"querying at 50 % load":   {450, ioBound},
		"rendering at 50 % load":  {50, queryThenRender},
		"waiting":                 {200, always(Request{Wait: 50 * ms})},
		"waiting for a second":    {200, always(Request{Wait: time.Second})},
		"waiting, with a tail":    {200, mixIn(0.1, Request{Wait: time.Second, Untimed: true}, always(Request{Wait: 50 * ms}))},
		"beside long polls":       {200, mixIn(0.7, Request{Wait: 5 * time.Second, Untimed: true}, always(Request{Wait: 20 * ms}))},
		"half of the pools taken": {100, always(Request{Query: 50 * ms})},
	} {
		alone, far := simulateSite(Run{Workers: Workers}, c.rate, c.newRequest),
			simulateSite(Run{Distances: farApart}, c.rate, c.newRequest)
		t.Logf("%s: p95 is %v, and %v with the near server alone", name, far.p95, alone.p95)
		if far.good < 0.9999 || float64(far.p95) > 1.1*float64(alone.p95) {
			t.Errorf("%s: %+v, and with the near server alone %+v", name, far, alone)
		}
	}
}

// At three times its capacity these three equal servers are full, and shed 2 % even without any distance.
func TestDistantServersTakeWhatTheNearOneCannot(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		rate       float64
		newRequest func(time.Duration, *rand.Rand) Request
	}{
		"computing, 1.5 times its capacity": {150, cpuBound},
		"computing, 2.5 times":              {250, cpuBound},
		"computing, 2.85 times":             {285, cpuBound},
		"querying, 2.5 times":               {2270, ioBound},
		"rendering, 2.5 times":              {250, queryThenRender},
		"2.5 times its pools":               {500, always(Request{Query: 50 * ms})},
	} {
		got := simulateSite(Run{Distances: farApart}, c.rate, c.newRequest)
		t.Logf("%s: %+v", name, got)
		if got.good < 0.99 {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
